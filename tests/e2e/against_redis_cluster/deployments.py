"""A Redis Cluster and a cluster of ours that go through the same changes.

Both begin with three masters. A fourth joins, the second leaves, and the third is killed and returns as a
master. Each change returns when all nodes name the same masters again.
"""

import subprocess
import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.e2e.cluster import Cluster, accepted, texts
from tests.e2e.moving_in.sources import program
from tests.e2e.server import eventually
from tests.e2e.two_servers import TIMEOUT_S, free_port

REDIS_SERVER = program("redis-8.8")
PARTITIONS = 32                      # of our cluster
PAUSE_S = 0.2                        # between two rounds of questions to all nodes
FAILOVER_S = 6                       # Redis gives a manual failover up after 5 s
TIMEOUTS = ("--read-request-timeout", "10000", "--write-request-timeout", "10000")
EVENTS = ("--notify-keyspace-events", "K$g")


def ask(port, *words):
    """Return the reply as it came, without redis-py's conversions. The library has a name of its own, or the
    nodes would take the maps that are read here for those of the programs."""
    with redis.Redis("127.0.0.1", port, protocol=3, decode_responses=True, socket_timeout=TIMEOUT_S,
                     retry=Retry(NoBackoff(), 0), driver_info=redis.DriverInfo(name="operator")) as client:
        client.response_callbacks.clear()
        return client.execute_command(*words)


def slots_at(port):
    """Return [(first slot, last slot, port of their master), ...] as one node has them."""
    return sorted((first, last, master[1]) for first, last, master, *_ in ask(port, "CLUSTER", "SLOTS"))


def await_masters(ports, masters):
    def are_agreed():
        maps = [slots_at(port) for port in ports]
        return (all(each == maps[0] for each in maps) and {port for *_, port in maps[0]} == set(masters)
                and all("cluster_state:ok" in ask(port, "CLUSTER", "INFO") for port in ports))

    eventually(lambda: time.sleep(PAUSE_S) or accepted(are_agreed))


class RedisCluster:
    """`masters` and `seeds` are ports. The master that is killed has a replica, which takes over."""

    def __init__(self, folder):
        self.folder, self.processes = folder, {}
        self.masters, self.replica = [free_port() for _ in range(3)], free_port()
        self.seeds, self.victim = self.masters[:1], self.masters[2]

    def __enter__(self):
        try:
            for port, slots in zip(self.masters, [(0, 5460), (5461, 10922), (10923, 16383)]):
                self.start(port)
                ask(port, "CLUSTER", "ADDSLOTSRANGE", *slots)
                ask(port, "CLUSTER", "SET-CONFIG-EPOCH", len(self.processes))
            self.start(self.replica)
            self.meet()
            ask(self.replica, "CLUSTER", "REPLICATE", ask(self.victim, "CLUSTER", "MYID"))
            self.await_replica(self.replica)
            self.settle()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for port in list(self.processes):
            self.stop(port)

    def start(self, port):
        folder = self.folder / str(port)
        folder.mkdir(parents=True, exist_ok=True)
        self.processes[port] = subprocess.Popen([
            REDIS_SERVER, "--bind", "127.0.0.1", "--port", str(port), "--dir", folder, "--logfile", "log",
            "--save", "", "--cluster-enabled", "yes", "--cluster-allow-replica-migration", "no",
            "--cluster-node-timeout", "15000", "--repl-diskless-sync-delay", "0", *EVENTS])
        eventually(lambda: is_up(port))

    def stop(self, port):
        process = self.processes.pop(port)
        process.kill()
        process.wait()

    def meet(self):
        for port in self.processes:
            for other in self.processes.keys() - {port}:
                ask(port, "CLUSTER", "MEET", "127.0.0.1", other)
        names = [ask(port, "CLUSTER", "MYID") for port in self.processes]
        for port in self.processes:
            eventually(lambda port=port: all(name in ask(port, "CLUSTER", "NODES") for name in names))

    def settle(self):
        await_masters(list(self.processes), self.masters)

    def await_replica(self, port):
        eventually(lambda: "master_link_status:up" in ask(port, "INFO", "replication"))

    def move(self, first, last, target):
        ask(target, "CLUSTER", "MIGRATION", "IMPORT", first, last)
        for port in self.processes:
            eventually(lambda port=port: any(
                start <= first and last <= end and master == target for start, end, master in slots_at(port)))

    def join(self):
        port, ranges = free_port(), slots_at(self.seeds[0])
        self.start(port)
        self.meet()
        await_masters(list(self.processes), self.masters)
        for first, last, _ in ranges:
            self.move(first, first + (last - first) // 4, port)
        self.masters.append(port)
        self.settle()

    def leave(self):
        port = self.masters.pop(1)
        for first, last, master in slots_at(port):
            if master == port:
                self.move(first, last, self.masters[-1])
        name = ask(port, "CLUSTER", "MYID")
        self.stop(port)
        for other in self.processes:
            ask(other, "CLUSTER", "FORGET", name)
        self.settle()

    def kill(self):
        ask(self.victim, "WAIT", 1, 0)
        self.stop(self.victim)
        ask(self.replica, "CLUSTER", "FAILOVER", "TAKEOVER")
        self.masters[self.masters.index(self.victim)] = self.replica
        self.settle()

    def come_back(self):
        self.start(self.victim)
        self.await_replica(self.victim)
        eventually(lambda: fails_over(self.victim))
        self.masters[self.masters.index(self.replica)] = self.victim
        self.settle()


def fails_over(port):
    """Return whether a replica of Redis has become master. One that has just started may ignore the votes."""
    ask(port, "CLUSTER", "FAILOVER")
    end_s = time.monotonic() + FAILOVER_S
    while time.monotonic() < end_s:
        if ask(port, "ROLE")[0] == "master":
            return True
        time.sleep(PAUSE_S)
    return False


def is_up(port):
    try:
        return ask(port, "PING")
    except redis.RedisError:
        return False


class OurCluster:
    """The `seeds` are both ports of the first node, since cluster clients may be given either."""

    def __init__(self, folder):
        self.cluster = Cluster(folder, *TIMEOUTS, *EVENTS, "--cluster-partitions", str(PARTITIONS),
                               "--cluster-unknown-outcome", "disconnect")
        self.ports = {}                  # node -> its cluster-client-port
        for node in self.cluster.nodes:
            self.add_port(node)
        self.seeds, self.victim = [self.cluster[0].port, self.ports[self.cluster[0]]], self.cluster[2]

    def __enter__(self):
        self.cluster.__enter__()
        return self

    def __exit__(self, *_):
        self.cluster.__exit__()

    def add_port(self, node):
        self.ports[node] = free_port()
        node.options += ("--cluster-client-port", str(self.ports[node]))

    @property
    def masters(self):
        return [self.ports[node] for node in self.cluster.running()]

    def settle(self):
        for node in self.cluster.running():
            eventually(lambda node=node: accepted(lambda: not any(map(
                texts(ask(node.port, "KV.TOPOLOGY", "STATUS")).get, ("moving", "waiting")))))
        await_masters(self.masters, self.masters)

    def join(self):
        node = self.cluster.newcomer("newcomer")
        self.add_port(node)
        self.cluster.nodes.append(node)
        self.cluster.start(-1)
        await_masters(self.masters, self.masters)
        self.settle()

    def leave(self):
        node = self.cluster[1]
        ask(self.seeds[0], "KV.LEAVE", f"{node.host}:{node.port}")
        node.process.wait(3 * TIMEOUT_S)
        self.settle()

    def kill(self):
        self.victim.kill()
        self.settle()

    def come_back(self):
        self.cluster.start(2)
        self.settle()
