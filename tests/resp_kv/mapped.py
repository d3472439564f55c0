"""Nodes without sockets (replicated.py) that also have addresses and a cluster-client-port.

    nodes.cluster_client(1).run("GET", nodes.key_of(2))      MOVED
    nodes.take_for_down(2, seen_by=[0])                      only node 0 gives its slots another master

Node N is the master of partition N, and node N + 1 stands in for it.
"""

from itertools import count

import pytest

from cluster.members.detector import DOWN, UP
from cluster.placement.keys import SLOTS, slot_of
from tests.cluster.topology import changed
from tests.resp_kv import replicated
from tests.resp_kv.replicated import Client, Replicated

NODES = 4
FIRST_PORT, FIRST_CLUSTER_PORT = 7000, 12000


class Node(replicated.Node):
    @property
    def settings(self):
        port = FIRST_CLUSTER_PORT + self.number if self.number in self.nodes.with_port else 0
        return replicated.Node.settings | {"cluster_enabled": "yes", "cluster_client_port": port}


class Mapped(Replicated):
    """`with_port` are the nodes that announce a cluster-client-port."""

    node_class = Node

    def __init__(self, folder, with_port=range(NODES), size=NODES, partitions=NODES):
        self.with_port = with_port
        super().__init__(folder, size, [[(first + step) % size for step in range(3)]
                                        for first in range(partitions)])
        for node in self.nodes:
            self.set_addresses(node)

    def set_addresses(self, node):
        for row, other in zip(node.whole.membership.table.rows, self.nodes, strict=True):
            row.place = row.place._replace(ip="10.0.0.1", port=FIRST_PORT + other.number,
                                           cluster_client_port=other.rig.config.get("cluster-client-port"))

    def cluster_client(self, number, host="10.1.0.1"):
        """Return a new connection to the port that the map names for a node."""
        client = Client(self, self.nodes[number], on_cluster_port=number in self.with_port)
        client.connection.addr = f"{host}:{client.connection.id}"
        return client

    def use_mode(self, mode):
        for node in self.nodes:
            node.rig.config.set({"cluster-redirect": mode})

    def take_for_down(self, member, seen_by=range(NODES)):
        """Change the map of slots only: the member goes on working as a replica."""
        self.set_state(member, DOWN, seen_by)

    def take_for_up(self, member, seen_by=range(NODES)):
        self.set_state(member, UP, seen_by)

    def set_state(self, member, state, seen_by):
        for number in seen_by:
            node = self.nodes[number]
            node.whole.membership.detector.states[member] = state
            node.rig.node.cluster.refresh()
            node.router.masters_changed()
        self.run()

    def move(self, partition, to, seen_by=range(NODES)):
        """Name another replica of a partition as its master, as a join or a leave does."""
        for number in seen_by:
            view = self.nodes[number].rig.node.cluster
            placement = list(view.document.placement)
            placement[partition] = (to, *[member for member in placement[partition] if member != to])
            view.membership.document = changed(view.document, placement)
            view.refresh()
            self.nodes[number].router.masters_changed()
        self.run()

    @staticmethod
    def keys_of(partition):
        """Yield keys of a partition without end."""
        names = (f"key:{number}" for number in count())
        return (name for name in names if slot_of(name.encode()) * NODES // SLOTS == partition)

    def key_of(self, partition):
        return next(self.keys_of(partition))


def moved(key, port):
    return f"MOVED {slot_of(key.encode())} 10.0.0.1:{port}"


@pytest.fixture
def nodes(tmp_path):
    made = Mapped(tmp_path)
    yield made
    made.close()
