"""A serving node with clients that wait for keys."""

from cluster.placement.databases import numbers_of
from cluster.storage.keyspace import Keyspace
from tests.sim.scenario import PARTITIONS
from tests.sim.serving import ServingNode

WHOLE = numbers_of((1,), PARTITIONS)[1]


class BlockingNode(ServingNode):
    def build(self):
        super().build()
        self.blocked = self.member.blocked
        self.pops = self.blocked.pending_pops.pops         # the undelivered ones that it knows, by ticket
        self.own_pops = self.blocked.pending_pops.own

    def keyspaces(self, shared):
        return [Keyspace(shared, WHOLE if self.world.options.whole_database else 0)]

    def stop(self):
        super().stop()
        self.blocked = None

    def watch(self):
        self.world.holders.watch(self)
