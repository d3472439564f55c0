"""Three nodes in one of two sizes, and what the tests ask them about leaders.

    full     every directive has its default, and all client programs work meanwhile. That keeps two cores
             busy, so these cases are `long`, and run one at a time
    small    few partitions, keys and bystanders. CI runs a sample of the cases beside other tests
"""

import contextlib
import itertools

import pytest
import redis

from tests.e2e.cluster import SECRET, SMALL, accepted
from tests.e2e.network import Network, why_not
from tests.e2e.sentinel.rig import SentinelCluster
from tests.e2e.server import Node, eventually
from tests.e2e.two_servers import free_port

needs_network = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
NUMBERS = itertools.count()
PATIENCE_S = 120
SMALL_OPTIONS = (*SMALL, "--cluster-partitions", "16", "--leader-affinity-rate", "0")
CUTS = {
    "cut": lambda cluster, victim, other: cluster.network.isolate(victim),
    "mute": lambda cluster, victim, other: cluster.network.cut([victim], range(3), both_ways=False),
    "one-link": lambda cluster, victim, other: cluster.network.cut([victim], [other]),
}
FAULTS = CUTS | {
    "kill": lambda cluster, victim, other: cluster.kill(victim),
    "stop": lambda cluster, victim, other: cluster[victim].stop(),
    "freeze": lambda cluster, victim, other: cluster.freeze(victim),
}


def scenario(*in_ci, kinds=("whole", "spread"), **values):
    """Run a test at full size for each kind of database, with each combination of its arguments' `values`.
    The cases `in_ci`, such as ("whole", "kill"), also run at the small size."""
    def case(size, kind, *arguments):
        marks = [pytest.mark.long, pytest.mark.timeout(900)] if size == "full" else []
        marks += [needs_network for argument in arguments if argument in CUTS]
        name = "-".join(map(str, (size, kind, *arguments)))
        return pytest.param((kind, size), *arguments, marks=marks, id=name)

    cases = [case("small", *each) for each in in_ci]
    cases += [case("full", *each) for each in itertools.product(kinds, *values.values())]
    return pytest.mark.parametrize(["cluster", *values], cases, indirect=["cluster"])


@contextlib.contextmanager
def running(folder, kind, size, *options, nodes=3, **layout):
    with contextlib.ExitStack() as stack:
        network = None if why_not() else stack.enter_context(Network(nodes))
        cluster = stack.enter_context(
            FailoverCluster(folder, kind, size, *options, nodes=nodes, network=network, **layout))
        cluster.recover()
        yield cluster
        assert not any("Traceback" in node.log for node in cluster.nodes), cluster.logs


def new_name():
    return f"name{next(NUMBERS)}"


class FailoverCluster(SentinelCluster):
    """Clients use database 0, which is whole with `cluster-standalone yes` and spread without."""

    def __init__(self, folder, kind, size, *options, has_sentinels=False, **layout):
        self.is_whole, self.is_full, self.has_sentinels = kind == "whole", size == "full", has_sentinels
        options += self.size(SMALL_OPTIONS, ()) + ("--cluster-standalone", "yes") * self.is_whole
        super().__init__(folder, *options, **layout)

    def make_node(self, place, number, options):
        sentinel_port = free_port()
        options += ("--cluster-enabled", "yes", "--node-server", f"server-{number}",
                    "--cluster-secret", SECRET)
        if self.has_sentinels:
            options += ("--sentinel-port", str(sentinel_port))
        if self.dcs is not None:
            options += ("--node-dc", self.dcs[number])
        if self.network is None:
            node = Node(place, *options)
        else:
            host = self.network.address(number)
            node = Node(place, *options, "--bind", host, "--protected-mode", "no", host=host,
                        inside=self.network.inside(number))
        node.seed, node.sentinel_port = f"{node.host}:{node.port + 10_000}", sentinel_port
        return node

    def size(self, small, full):
        return full if self.is_full else small

    def configure(self, *settings):
        for client in self.clients():
            client.config_set(*settings)

    def allow_for_other_tests(self):
        """At the small size, give commands more time than a machine that is busy with those may take."""
        if not self.is_full:
            self.configure("write-request-timeout", 10_000, "read-request-timeout", 10_000)

    def strike(self, fault, victim, other=None):
        FAULTS[fault](self, victim, other)

    def info(self, number):
        with self[number].client() as client:
            return client.info("cluster")

    def runner_of(self, key, asked):
        """Return the number of the node that runs a script of this key which is sent to `asked`."""
        mark = f"the runner of {new_name()}."
        with self[asked].client() as client:
            client.eval("redis.log(redis.LOG_WARNING, ARGV[1]) return redis.call('DEL', KEYS[1])", 1,
                        f"{{{key}}}runner", mark)
        return next(number for number, node in enumerate(self.nodes) if mark in node.log)

    def slots(self, asked):
        """Return the map of slots. The name of the library keeps it apart from the maps of cluster
        clients."""
        with self[asked].client(driver_info=redis.DriverInfo("map")) as client:
            return None if self.is_whole else client.execute_command("CLUSTER SLOTS")

    def await_slots(self, slots):
        """Wait until all nodes have this map. A node that was declared down gets its slots back later."""
        eventually(lambda: all(self.slots(number) == slots for number in range(len(self))), PATIENCE_S)

    def recover(self):
        """Undo all faults, and wait until no replica is behind."""
        if self.network is not None:
            self.network.heal()
        self.mend()
        eventually(lambda: accepted(lambda: self.catch_up() is None), PATIENCE_S)
        for number in range(len(self)):
            eventually(lambda number=number: not self.info(number)["partitions_behind"], PATIENCE_S)
