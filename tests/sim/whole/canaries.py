"""Bugs against the rules that make a whole database one Redis. The search for an order must catch each.

    quorum-reads     plain reads go to a quorum, and not to the leader
    follower-reads   a follower that shares the read lease answers alone, although an entry is incomplete
    endless-lease    a leader's steady clock stops while it is cut off, so it goes on answering reads
    two-batches      a connection's next batch leaves while one is in flight
    low-stamps       a new leader stamps by its own clock, and not above what the replicas have stored

The routing is compiled, so the first two choose levels that take its other paths, and `two-batches` passes a
second connection off as the first.
"""

from tests.sim.failover import canaries
from tests.sim.transactions.canaries import WallClock
from tests.sim.whole.client import Call, Reader

NEVER = (1 << 32) - 1


class Honest(canaries.Honest):
    def connect(self, client, machine, levels):
        return Call(self.world, machine, levels)

    def carrier(self, call):
        """Return the connection that takes the next pipeline of a client's connection."""
        return call

    def steady_ms(self, node, true_ms):
        return true_ms


class FollowerReads(Honest):
    reads_min = 0

    def started(self, node):
        node.coordinator.leases.reads_a_write, node.coordinator.leases.reads_min = 0, self.reads_min

    def connect(self, client, machine, levels):
        return Call(self.world, machine, ("QUORUM", "ONE") if isinstance(client, Reader) else levels)


class QuorumReads(FollowerReads):
    reads_min = NEVER


class EndlessLease(Honest):
    def __init__(self, world):
        super().__init__(world)
        self.connected_ms = {}             # node -> when it last reached another one

    def steady_ms(self, node, true_ms):
        if sum(map(bool, self.world.network.cut[node.number])) < self.world.options.nodes - 1:
            self.connected_ms[node.number] = true_ms
        return self.connected_ms[node.number]


class TwoBatches(Honest):
    def carrier(self, call):
        if not call.awaited:
            return call
        second = Call(self.world, call.machine)
        second.connection, second.is_left = call.connection, True
        return second


class LowStamps(Honest, WallClock):
    def wall_ms_of(self, member):
        return self.world.machines[member].wall_ms()


CANARIES = {"": Honest, "quorum-reads": QuorumReads, "follower-reads": FollowerReads,
            "endless-lease": EndlessLease, "two-batches": TwoBatches, "low-stamps": LowStamps}
