"""A serving node with a whole database, and with connections that last for more than one reply."""

from cluster.placement.databases import numbers_of
from cluster.storage.keyspace import Keyspace
from tests.sim.scenario import PARTITIONS
from tests.sim.serving import ServingNode

DATABASES = numbers_of((1,), PARTITIONS)


class BankNode(ServingNode):
    def keyspaces(self, shared):
        return [Keyspace(shared, 0), Keyspace(shared, DATABASES[1])]

    def watch(self):
        self.world.leaders.watch(self)

    @property
    def leaders(self):
        """This node's Leader of each commit log, elected or not."""
        return self.whole.logs.leaders.values()

    def send_frame(self, member, frame):
        self.world.canary.sends(self, member, frame)
        return super().send_frame(member, frame)

    def frame_arrives(self, member, link, frame):
        if not (self.world.are_logs_stopped and frame[8:9] in b"av"):
            super().frame_arrives(member, link, frame)

    def request_arrives(self, call):
        if not self.members:               # the server answers CLUSTERDOWN before it has a topology
            call.answered(b"")
        elif call in self.sockets:
            self.sockets[call].feed(call.request)
        else:
            super().request_arrives(call)
        call.request = b""

    def close(self, call):
        if call.node is None:
            super().close(call)
