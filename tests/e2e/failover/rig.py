"""Three nodes with every directive at its default, and what the tests ask them about leaders."""

import itertools

import pytest
import redis

from tests.e2e.cluster import SECRET, Cluster, accepted, texts
from tests.e2e.network import why_not
from tests.e2e.server import Node, eventually
from tests.e2e.test_busy import WORK, cpu_seconds

needs_network = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
NUMBERS = itertools.count()
PATIENCE_S = 120
TRIAL_ROUNDS = 20_000_000


def new_name():
    return f"name{next(NUMBERS)}"


class DefaultCluster(Cluster):
    """Clients use database 0, which is whole with `cluster-standalone yes` and spread without."""

    def __init__(self, folder, *, is_whole, network):
        self.is_whole = is_whole
        mode = "--cluster-standalone" if is_whole else "--cluster-enabled"
        super().__init__(folder, mode, "yes", network=network)

    def make_node(self, place, number, options):
        options = (*options, "--cluster-enabled", "yes", "--node-server", f"server-{number}",
                   "--cluster-secret", SECRET)
        if self.network is None:
            node = Node(place, *options)
        else:
            host = self.network.address(number)
            node = Node(place, *options, "--bind", host, "--protected-mode", "no", host=host,
                        inside=self.network.inside(number))
        node.seed = f"{node.host}:{node.port + 10_000}"
        return node

    def is_settled(self, client, state):
        """A standalone cluster refuses the CLUSTER command."""
        if not self.is_whole:
            return super().is_settled(client, state)
        try:
            rows = map(texts, client.execute_command("KV.NODES"))
            reached = {row["address"] for row in rows if row["connected"] == "yes" and row["state"] == "up"}
            return client.info("cluster")["cluster_state"] == state and (
                reached >= {address_of(node) for node in self.running()})
        except redis.RedisError:
            return False

    def ranked(self, key):
        """Return the numbers of a key's replicas, that of its preferred leader first."""
        with self.running()[0].client() as client:
            where = texts(client.execute_command("KV.WHERE", key))
        addresses = [address_of(node) for node in self.nodes]
        return [addresses.index(texts(replica)["address"]) for replica in where["replicas"]]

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
        """Return the map of slots. The name of the library keeps other connections from being taken for
        those of a cluster client."""
        with self[asked].client(driver_info=redis.DriverInfo("map")) as client:
            return None if self.is_whole else client.execute_command("CLUSTER SLOTS")

    def await_slots(self, slots):
        """Wait until all nodes have this map. A node that was declared down gets its slots back later."""
        eventually(lambda: all(self.slots(number) == slots for number in range(len(self))), PATIENCE_S)

    def rounds_for(self, seconds):
        """Return the argument with which the script WORK takes so much CPU time. On a loaded machine it may
        last much longer, so nobody gets BUSY from now on."""
        for client in self.clients():
            client.config_set("busy-reply-threshold", 0)
        before_s = cpu_seconds(self)
        self[0].client().eval(WORK, 1, "trial", TRIAL_ROUNDS)
        return int(seconds * TRIAL_ROUNDS / (cpu_seconds(self) - before_s))

    def recover(self):
        """Undo all faults, and wait until no replica is behind."""
        if self.network is not None:
            self.network.heal()
        self.mend()
        eventually(lambda: accepted(lambda: self.catch_up() is None), PATIENCE_S)
        for number in range(len(self)):
            eventually(lambda number=number: not self.info(number)["partitions_behind"], PATIENCE_S)


def address_of(node):
    return f"{node.host}:{node.port}"
