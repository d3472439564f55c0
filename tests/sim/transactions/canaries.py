"""One bug for each rule of the commit log, made at a node's edge. The checkers must catch each.

    hidden-entries   a vote does not bring the voter's entries
    own-log          votes hide the term of their entries, so a candidate prefers its own
    lower-term       a follower's refusal of a lower term counts as an acknowledgement
    gap              a follower accepts an entry although it lacks earlier ones
    no-lease         a replica votes while the leader lease that it granted still runs
    early-apply      a leader applies an entry when it sends it
    lost-disk        a replica votes at once after it has lost its disk
    unsettled-move   a move does not wait for an entry among the old and the new replicas
    one-centre       a move waits only for the logs in the data centre of the node that takes its steps
    no-log           commands go without the commit log
"""

from cluster.bus.wire import HIGHER_TERM, LOGGED, QUIET, TOMBSTONE, frame_of, split_frame
from cluster.commits.entries import join_entries, split_entries, tail_versions
from cluster.commits.logs import CommitLogs
from cluster.commits.votes import Vote
from tests.sim import canaries


def versions_in(body):
    """Return the Versions of all entries in the body of an APPEND frame."""
    return [version for _, records in split_entries(body) for version in tail_versions(records)]


class Honest(canaries.Honest):
    def sends(self, node, member, frame):
        """The node is about to send a request."""


class Rewriting(Honest):
    """Changes the frames of one kind as they arrive."""

    kind = ""

    def tampers(self, node, member, link, frame):
        if frame[8:9] != self.kind.encode():
            return False
        _, kind, header, key, body = split_frame(frame)
        body = self.rewrite(header, body)
        node.coordinator.receive_bytes(member, link, frame_of(kind, key, body, **header))
        return True


class HiddenEntries(Rewriting):
    kind = "w"

    def rewrite(self, header, body):
        return b"" if header["status"] == Vote.GRANTED else body


class OwnLog(Rewriting):
    kind = "w"

    def rewrite(self, header, body):
        if header["status"] == Vote.GRANTED:
            header["annotation"] = 0
        return body


class LowerTerm(Rewriting):
    kind = "b"

    def rewrite(self, header, body):
        if header["status"] == HIGHER_TERM:
            header["status"] = LOGGED
        return body


class Gap(Rewriting):
    kind = "a"

    def rewrite(self, header, body):
        return join_entries([({**head, "complete": head["index"] - 1}, records)    # all earlier ones seem so
                             for head, records in split_entries(body)])


class NoLease(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] in b"vw":
            for leader in node.leaders:
                leader.log.lease_ms = 0
        return False


class EarlyApply(Honest):
    def sends(self, node, member, frame):
        if frame[8:9] == b"a":
            for version in versions_in(split_frame(frame)[4]):
                node.deliver(node.coordinator.receive_bytes, member, None, frame_of(
                    "W", version.key, version.value, hlc=version.hlc, actor=version.actor,
                    deadline_ms=version.deadline_ms, annotation=version.annotation,
                    flags=QUIET | TOMBSTONE * version.tombstone))


class LostDisk(Honest):
    class logs_class(CommitLogs):
        def use_plans(self, plans, has_lost_disk):
            super().use_plans(plans, False)


class UnsettledMove(Honest):
    def started(self, node):
        node.whole.moves.settle_logs = lambda plan, dead, only_local=False: True


class OneCentre(Honest):
    def started(self, node):
        node.whole.moves.unsettled_centres = lambda partition, where: []


class NoLog(Honest, canaries.Offhand):
    pass


CANARIES = {"": Honest, "hidden-entries": HiddenEntries, "own-log": OwnLog, "lower-term": LowerTerm,
            "gap": Gap, "no-lease": NoLease, "early-apply": EarlyApply, "lost-disk": LostDisk,
            "unsettled-move": UnsettledMove, "one-centre": OneCentre, "no-log": NoLog}
