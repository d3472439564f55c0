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
    early-reply      a leader counts an entry as applied by a follower when it tells the follower to apply it
    early-read       a forwarded MGET does not wait for the entries whose staged records it has read
    unstaged         a leader's commands do not see its staged records
    partial-apply    a follower that is told to apply an entry leaves out the last of its records
    other-entry      a follower that is told to apply an entry applies the last one that it has logged
    lost-body        a follower's answer that it no longer keeps an entry counts as an acknowledgement
    lost-promise     a restart forgets a promised term in which no entry was accepted
    wall-clock       the dots that followers get are never ahead of the leader's wall clock
"""

from cluster.bus.wire import (
    APPLIED,
    HIGHER_TERM,
    LOGGED,
    NOTHING,
    QUIET,
    TOMBSTONE,
    frame_of,
    split_frame,
)
from cluster.commits.entries import join_entries, split_entries, tail_versions
from cluster.commits.log import TERMS, TERMS_PREFIX
from cluster.commits.logs import NOTICE, CommitLogs
from cluster.commits.votes import MEMBER_BITS, Vote, member_in
from cluster.versions.hlc import wall_ms
from tests.sim import canaries

FRAME_START = b"*4\r\n$1\r\n"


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
    """A voter tells the old leader that it is deposed. That mostly hides the bug, so it is lost here."""

    def tampers(self, node, member, link, frame):
        if frame[8:9] in b"vw":
            for leader in node.leaders:
                leader.log.lease_ms = 0
        return frame[8:9] == b"c" and any(
            member_in(term) != member for _, term, _, _ in NOTICE.iter_unpack(split_frame(frame)[4]))


class EarlyApply(Honest):
    def sends(self, node, member, frame):
        if frame[8:9] == b"a":
            for version in versions_in(split_frame(frame)[4]):
                node.deliver(node.coordinator.receive_bytes, member, None, frame_of(
                    "W", version.key, version.value, hlc=version.hlc, actor=version.actor,
                    deadline_ms=version.expiry_word, annotation=version.annotation,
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


class EarlyReply(Honest):
    def sends(self, node, member, frame):
        if frame[8:9] in b"dT":
            header = split_frame(frame)[2]
            node.deliver(node.coordinator.receive_bytes, member, None, frame_of(
                "A", request=header["request"], hlc=header["hlc"], since=header["since"], status=APPLIED))


class EarlyRead(Honest):
    """While the command runs, no entry seems to be in flight. The leader must hold its leases."""

    def tampers(self, node, member, link, frame):
        if b"MGET" not in frame:
            return False
        hidden = [(leader.queue, leader.queue[:]) for leader in node.leaders]
        for queue, _ in hidden:
            queue.clear()
        node.coordinator.receive_bytes(member, link, frame)
        node.coordinator.depart()
        for queue, entries in hidden:
            queue[:0] = entries
        return True


class Unstaged(Honest):
    def sends(self, node, member, frame):
        for leader in node.leaders:
            leader.staged.clear()


class PartialApply(Rewriting):
    kind = "T"

    def tampers(self, node, member, link, frame):
        for kept in node.whole.logs.kept.entries.values() if frame[8:9] == b"d" else ():
            kept.versions[-1] = kept.versions[0]
            node.whole.logs.kept.bases.clear()
        return super().tampers(node, member, link, frame)

    def rewrite(self, header, body):
        return body.rpartition(FRAME_START)[0] or body     # each record is a frame of its own


class OtherEntry(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"d":
            return False
        _, kind, header, key, body = split_frame(frame)
        for _, term, index in node.whole.logs.kept.entries:
            if term == header["actor"]:
                header["annotation"] = index
        node.coordinator.receive_bytes(member, link, frame_of(kind, key, body, **header))
        return True


class LostBody(Rewriting):
    kind = "A"

    def rewrite(self, header, body):
        if header["status"] == NOTHING:
            header["status"] = APPLIED
        return body


class LostPromise(Honest):
    class logs_class(CommitLogs):
        def use_plans(self, plans, has_lost_disk):
            store = self.coordinator.env.store
            for group in range(2 * len(plans)):
                key = TERMS_PREFIX + group.to_bytes(4, "big")
                stamp, record = store.fetch_stamped(key)
                if record is not None and group not in self.leaders:
                    _, accepted, may_vote = TERMS.unpack(record)
                    store.keep(key, stamp + 1, TERMS.pack(accepted, accepted, may_vote))
            super().use_plans(plans, has_lost_disk)


class WallClock(Rewriting):
    kind = "a"

    def rewrite(self, header, body):
        return join_entries([(head, self.stamped_again(head["term"], records))
                             for head, records in split_entries(body)])

    def stamped_again(self, term, records):
        now_ms = self.world.nodes[term % (1 << MEMBER_BITS)].clock.now_ms
        for version in tail_versions(records):
            hlc = version.hlc - (max(wall_ms(version.hlc) - now_ms, 0) << 16)
            records = records.replace(version.hlc.to_bytes(8, "little"), hlc.to_bytes(8, "little"))
        return records


CANARIES = {"": Honest, "hidden-entries": HiddenEntries, "own-log": OwnLog, "lower-term": LowerTerm,
            "gap": Gap, "no-lease": NoLease, "early-apply": EarlyApply, "lost-disk": LostDisk,
            "unsettled-move": UnsettledMove, "one-centre": OneCentre, "no-log": NoLog,
            "early-reply": EarlyReply, "early-read": EarlyRead, "unstaged": Unstaged,
            "partial-apply": PartialApply, "lost-promise": LostPromise, "wall-clock": WallClock,
            "other-entry": OtherEntry, "lost-body": LostBody}
