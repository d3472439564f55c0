"""Bugs against the rules that make a whole database one Redis. The search for an order must catch each.

    follower-reads   followers answer plain reads, under a shared lease or from a quorum, and not the leader
    endless-lease    a leader's steady clock stops while it is cut off, so it goes on answering reads
    busy-lease       it stops during a long command, as if the busy signal extended the lease
    two-batches      a connection's next batch leaves while one is in flight
    fallbacks-count  fallbacks stand in for a majority, as with sloppy-whole-databases
    low-stamps       a leader stamps a SET by its own clock, and not above what the replicas have stored
    vouching         a leader that has lost power goes on as if it had only been killed
    oblivious        a damaged block is dropped, and nothing says that its keys are lost

These break an invariant, which has to halt the node before any checker looks:

    unpromised-term  a candidate takes office without promising its own term
    left-staged      a leader keeps a staged key after its entry
    false-refusal    an entry without a majority is said to have had no effect
    answered-twice   a command whose leader was lost is answered, and also run again

The routing is compiled, so `follower-reads` chooses levels that take its other paths, and `two-batches`
passes a second connection off as the first.
"""

from unittest.mock import patch

from cluster.commits.election import Election
from cluster.commits.entries import tail_versions
from cluster.commits.proposing import begin_leading
from cluster.commits.votes import member_in
from cluster.quorum import outcome
from cluster.quorum.failure import refusal
from cluster.versions.hlc import wall_ms
from resp_kv.routing.execute.recovery import Recovery
from tests.sim.canaries import forget_losses
from tests.sim.failover import canaries
from tests.sim.failover.scenario import LONG
from tests.sim.transactions.canaries import WallClock
from tests.sim.whole.client import Call, Reader


class Honest(canaries.Honest):
    def connect(self, client, machine, levels):
        return Call(self.world, machine, levels)

    def carrier(self, call):
        """Return the connection that takes the next pipeline of a client's connection."""
        return call

    def steady_ms(self, node, true_ms):
        return true_ms


class FollowerReads(Honest):
    def started(self, node):
        node.coordinator.leases.holder.reads_a_write = node.coordinator.leases.holder.reads_min = 0

    def connect(self, client, machine, levels):
        return Call(self.world, machine, ("QUORUM", "ONE") if isinstance(client, Reader) else levels)


class EndlessLease(Honest):
    def __init__(self, world):
        super().__init__(world)
        self.connected_ms = {}             # node -> when it last reached another one

    def steady_ms(self, node, true_ms):
        if sum(map(bool, self.world.network.cut[node.number])) < self.world.options.nodes - 1:
            self.connected_ms[node.number] = true_ms
        return self.connected_ms[node.number]


class BusyLease(Honest):
    def __init__(self, world):
        super().__init__(world)
        self.long_ms = sum(ambush.duration_ms for ambush in world.options.ambushes if ambush.kind == LONG)

    def steady_ms(self, node, true_ms):
        return true_ms - self.long_ms * (0 < node.busy_until_ms <= node.loop.now_ms)


class TwoBatches(Honest):
    def carrier(self, call):
        if not call.awaited:
            return call
        second = Call(self.world, call.machine)
        second.connection, second.is_left = call.connection, True
        return second


class LowStamps(Honest, WallClock):
    def stamped_again(self, term, records):
        now_ms = self.world.machines[member_in(term)].wall_ms()
        for version in tail_versions(records):
            if not version.actor & 1 and not version.annotation and wall_ms(version.hlc) > now_ms:
                hlc = version.hlc - (wall_ms(version.hlc) - now_ms << 16)
                records = records.replace(version.hlc.to_bytes(8, "little"), hlc.to_bytes(8, "little"))
        return records


class Vouching(Honest):
    def suspects(self):
        return False


class FallbacksCount(Honest):
    def started(self, node):
        node.coordinator.defaults.sloppy_whole = True


class UnpromisedTerm(Honest):
    def running(self):
        return patch.object(Election, "take_office", lambda election, plan: begin_leading(
            election.leader, plan, election.term, []))


class LeftStaged(Honest):
    def sends(self, node, member, frame):
        for leader in node.leaders:
            if leader.staged:
                leader.staged[b"left"] = None


class FalseRefusal(Honest):
    def running(self):
        return patch.object(outcome, "no_quorum", lambda *_: refusal("NOQUORUM too few replicas responded"))


class AnsweredTwice(Honest):
    def running(self):
        conclude = Recovery.conclude

        def answer_and_conclude(recovery):
            recovery.answer(None, recovery.error)
            conclude(recovery)

        return patch.object(Recovery, "conclude", answer_and_conclude)


class Oblivious(Honest):
    def started(self, node):
        forget_losses(node)


CANARIES = {"": Honest, "follower-reads": FollowerReads, "endless-lease": EndlessLease,
            "busy-lease": BusyLease, "two-batches": TwoBatches, "low-stamps": LowStamps,
            "unpromised-term": UnpromisedTerm, "left-staged": LeftStaged, "false-refusal": FalseRefusal,
            "answered-twice": AnsweredTwice, "vouching": Vouching, "fallbacks-count": FallbacksCount,
            "oblivious": Oblivious}
