"""Nodes without sockets (replicated.py) that also have a map of slots, a cluster-client-port and a relay.

    nodes.cluster_client(1).run("GET", nodes.key_of(2))      MOVED
    nodes.take_for_down(2, seen_by=[0])                      only node 0 gives its slots another master

Node N is the master of partition N, and node N + 1 stands in for it.
"""

from functools import partial
from itertools import count

import pytest

from cluster.bus.wire import split_frame
from cluster.members.detector import DOWN, UP
from cluster.placement.keys import SLOTS, slot_of
from resp_kv.commands.scripts.shelf import shelf_of
from resp_kv.node.cluster_view import LiveView
from resp_kv.shell.cluster.relay import Relay
from resp_kv.shell.cluster.returns import Returns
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
    """`with_port` are the nodes that have a cluster-client-port."""

    node_class = Node

    def __init__(self, folder, with_port=range(NODES), size=NODES, partitions=NODES):
        self.with_port = with_port
        super().__init__(folder, size, [[(first + step) % size for step in range(3)]
                                        for first in range(partitions)])
        for node in self.nodes:
            self.connect(node)
        for node in self.nodes:
            node.rig.node.relay.tick(0, [other for other in range(size) if other != node.number])
        self.run()

    def connect(self, node):
        """Do what shell/cluster/cluster_shell.py does for a real node."""
        own, redirects = node.rig.node, node.router.redirects
        for row, other in zip(node.whole.membership.table.rows, self.nodes, strict=True):
            row.place = row.place._replace(ip="10.0.0.1", port=FIRST_PORT + other.number,
                                           cluster_client_port=other.rig.node.announced_cluster_port)
        relay = own.relay = Relay(own.channels, partial(self.relay, node.number))
        relay.shelf, relay.observers, relay.masters = shelf_of(own), own.observers, redirects.masters
        own.cluster = LiveView(node.whole, node.router.shared)
        relay.returns = Returns(own)
        node.router.masters_changed()
        redirects.use_mode("auto")

    def relay(self, source, target, frame):
        return self.send(source, target, None, frame)

    def deliver(self, source, target, frame):
        _, kind, header, key, body = split_frame(frame)
        if kind in "LB":
            self.nodes[target].rig.node.relay.heard(source, kind, header["flags"], key, body)
        else:
            super().deliver(source, target, frame)

    def cluster_client(self, number, host="10.1.0.1"):
        """Return a new connection to the port that the map names for a node."""
        client = Client(self, self.nodes[number], on_cluster_port=number in self.with_port)
        client.connection.addr = f"{host}:{client.connection.id}"
        return client

    def use_mode(self, mode):
        for node in self.nodes:
            node.rig.config.set({"cluster-redirect": mode})
            node.router.redirects.use_mode(mode)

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


@pytest.fixture
def guessing(tmp_path):
    """The same without a cluster-client-port."""
    made = Mapped(tmp_path, with_port=())
    yield made
    made.close()
