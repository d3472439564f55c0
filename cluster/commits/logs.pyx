"""All commit logs of a node: which one a command uses, this node as a follower, and the regular work.

A partition has one log over all its replicas. If these lie in several data centres, each data centre has one
more for commands at LOCAL_QUORUM, so that those neither wait for the distance nor need the other side. The
effects of different logs merge like any concurrent writes.

A log has a leader only while it is used (election.py). Without commands a replica calls an election in three
cases:

    entries are left in its log     the leader has gone, and the purge of tombstones waits for them
    it has lost its disk            it may vote again only after it has seen an entry complete
    the partition moves             the new replicas must know the highest term before the old ones leave
"""

from struct import Struct

from cluster.bus.wire cimport (
    APPEND, APPENDED, AT_ONCE, COMPLETED, GAP, HIGHER_TERM, LOCAL_LOG, LOGGED, MAY_HAVE, UNABLE, UNCOUNTED,
    VOTE, Header, make_frame, versions_in, zero,
)
from cluster.commits.leader cimport LEADER_LEASE_MS
from cluster.commits.log cimport group_of, member_in
from cluster.requests.answers cimport newest_of
from cluster.storage.replica cimport COLD, TAKEN
from libc.stdint cimport uint32_t

from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.commits.election import Election
from cluster.commits.voter import Voter
from cluster.errors import StoreError
from cluster.quorum import levels
from cluster.versions.state import DamagedState

cdef int QUORUM = levels.QUORUM, LOCAL_QUORUM = levels.LOCAL_QUORUM

NOTICE = Struct("<IQQB")       # group, term, the last complete index, whether the term is over
SWEEP_MS = 200
ABANDONED_MS = 1000            # a log that needs a leader and has not changed for so long has none


cdef class CommitLogs(FrameHandler):
    """The logs are numbered by group (log.pyx)."""

    def __init__(self, Coordinator coordinator):
        self.coordinator, self.roster = coordinator, coordinator.roster
        self.leaders, self.notices, self.watched, self.campaigns = {}, {}, {}, {}

    def use_plans(self, list plans, bint has_lost_disk):
        """Go by these plans. A leader that was elected under another one finishes its entries and resigns.
        `has_lost_disk` says that this node's store has replaced one that held promises."""
        cdef Plan plan
        cdef Leader leader
        self.has_lost_disk = has_lost_disk
        if self.slots is None:
            self.slots, self.found = Slots(self.coordinator.env.store, self.coordinator.clock), {}
            for slot, frame in self.slots.found.items():
                _, _, header, key, _ = split_frame(frame)
                group = group_of(self.roster.plan_for(key).partition, header["flags"] & LOCAL_LOG != 0)
                self.found.setdefault(group, []).append((slot, frame))
            self.slots.found.clear()
        for plan in plans:
            for group in groups_of(plan) if plan.mine >= 0 else []:
                if not self.leader_of(group).log.may_vote:
                    self.watched.setdefault(group, None)
        for group in list(self.found):
            self.leader_of(group)
        for leader in list(self.leaders.values()):
            if leader.term and leader.plan.since != (<Plan>plans[leader.plan.partition]).since:
                leader.drain()

    cpdef Leader leader_for(self, Plan plan, int level, bint may_merge=False):
        """Return this node's Leader, elected or not, of the log that commands at a level use.

        Return None if the command goes without a log: its level is below a majority, or its effects
        `may_merge` and fallbacks stand in for a majority that is down."""
        cdef Leader leader
        if plan.mine < 0:
            return None
        if level == LOCAL_QUORUM:
            leader = self.leader_of(group_of(plan.partition, plan.near != plan.everywhere))
        elif level == QUORUM or levels.is_majority(level, max(plan.set_sizes())):
            leader = self.leader_of(group_of(plan.partition, False))
        else:
            return None
        if may_merge and self.roster.is_sloppy(level, 0) and not self.has_majority(plan, leader.level):
            return None
        return leader

    cpdef bint has_majority(self, Plan plan, int level) except -1:
        """Return whether enough replicas are alive for a Leader's level, or merely have not been met yet."""
        return is_possible(plan, level, self.roster.expected(plan))

    cdef Leader leader_of(self, int group):
        cdef Leader leader = self.leaders.get(group)
        cdef Plan plan
        if leader is None:
            plan = self.roster.plans[group >> 1]
            log = ReplicaLog(self.slots, group, self.found.pop(group, []),
                             not self.has_lost_disk or self.roster.me in plan.newcomers)
            leader = self.leaders[group] = Leader(
                self.coordinator.writes, log, LOCAL_QUORUM if log.is_local else QUORUM, self.notices)
            leader.election = Election(self, leader)
            if log.entries:
                self.watched[group] = None
        return leader

    # -- for repair and moves -----------------------------------------------------------------

    def oldest_hlc(self, int partition):
        """Return the oldest timestamp that an entry of a partition may still bring to the data, or 0."""
        leaders = [self.leaders.get(group)
                   for group in (group_of(partition, False), group_of(partition, True))]
        return min(filter(None, [leader.log.oldest_hlc() for leader in leaders if leader]), default=0)

    def settle(self, Plan plan, dead):
        """Return whether the logs of a moving partition have completed an entry under its plan, and work
        towards that if not. A log whose majority is among the `dead` members is not waited for."""
        cdef Leader leader
        cdef bint is_settled = True
        left = sum([1 << position for position, member in enumerate(plan.replicas) if member not in dead])
        for group in groups_of(plan):
            leader = self.leader_of(group)
            if leader.log.settled_since < plan.since and is_possible(plan, leader.level, left):
                leader.election.establish()
                is_settled = False
        return is_settled

    # -- regular work -------------------------------------------------------------------------

    cdef int tick(self) except -1:
        cdef uint64_t now_ms = self.coordinator.env.monotonic_ms
        for election in list(self.campaigns):
            election.tick()
        if now_ms >= self.sweep_ms and self.slots is not None:
            self.sweep_ms = now_ms + SWEEP_MS
            self.send_notices()
            self.slots.clear()
            self.find_abandoned(now_ms)
        return 0

    def send_notices(self):
        """Tell followers how far the logs are complete that have gone quiet, and who has resigned."""
        cdef Plan plan
        cdef dict bodies = {}
        cdef Leader leader
        for group, resigned in self.notices.items():
            leader, has_resigned = self.leaders[group], resigned is not None
            plan, term, complete = resigned or (leader.plan, leader.term, leader.complete)
            if has_resigned:               # entries may have stayed behind
                self.watched.setdefault(group, None)
            for member in plan.replicas:
                if member != self.roster.me and (plan.is_near(member) or not leader.log.is_local):
                    bodies.setdefault(member, []).append(NOTICE.pack(group, term, complete, has_resigned))
        self.notices.clear()
        for member, parts in bodies.items():
            self.coordinator.env.send(member, frame_of(chr(COMPLETED), body=b"".join(parts)))

    def tell_deposed(self, ReplicaLog log, int candidate):
        """Tell the last leader of a log, which the candidate may not reach, that its term is over here."""
        cdef int member = member_in(log.accepted)
        if log.accepted and member != candidate and member != self.roster.me:
            self.coordinator.env.send(member, frame_of(
                chr(COMPLETED), body=NOTICE.pack(log.group, log.accepted, 0, True)))

    def find_abandoned(self, uint64_t now_ms):
        cdef Leader leader
        for group, seen in list(self.watched.items()):
            leader = self.leaders[group]
            log, plan = leader.log, self.roster.plans[leader.log.partition]
            if plan.mine < 0 or group not in groups_of(plan):
                log.trim(log.accepted, log.last)       # the move has settled the log without this node
            if plan.mine < 0 or (log.may_vote and leader.log.oldest < 0):
                del self.watched[group]
                leader.log.is_watched = False
            elif seen is None or seen[0] != (log.accepted, log.last):
                due_ms = now_ms + ABANDONED_MS * (1 + self.coordinator.env.random.random()) * log.may_vote
                self.watched[group] = (log.accepted, log.last), due_ms
            elif now_ms >= seen[1]:
                self.watched[group] = None
                leader.election.establish()

    def stats(self):
        """Return counters by name."""
        cdef Leader leader
        return {"commit_logs_led": sum([leader.term != 0 for leader in self.leaders.values()]),
                "commit_log_entries": sum([len(leader.log.entries) for leader in self.leaders.values()]),
                "commit_log_elections": self.elections}

    # -- frames -------------------------------------------------------------------------------

    cdef int receive(self, int member, object link, const Frame* frame) except -1:
        cdef Plan plan
        if self.slots is None:
            return 0
        if frame.kind == COMPLETED:
            return self.receive_notices(member, frame.body[:frame.body_bytes])
        plan = self.roster.plan_of(frame.key)
        if (frame.kind == APPEND or frame.kind == VOTE) and member_in(frame.header.actor) != member:
            raise BadFrame("a term of another member")
        if frame.header.since > plan.since:
            return self.coordinator.answers.refuse_plan(member, link, frame)
        leader = self.leader_of(group_of(plan.partition, frame.header.flags & LOCAL_LOG != 0))
        if frame.kind == APPEND:
            return self.receive_entry(member, link, frame, plan, leader)
        if frame.kind == VOTE:
            Voter(leader.election, member, link, frame.header.actor, frame.header.since).answer()
        else:
            leader.election.receive(member, dict(frame.header), frame.body[:frame.body_bytes])
        return 0

    def receive_notices(self, int member, bytes body):
        cdef Leader leader
        for group, term, complete, has_resigned in NOTICE.iter_unpack(body):
            leader = self.leaders.get(group)
            if leader is not None and has_resigned and 0 != term == leader.term:
                leader.drain()
            elif leader is not None and leader.log.accepted == term and member_in(term) == member:
                leader.log.trim(term, complete)
                if has_resigned:
                    leader.log.leader = -1
        return 0

    cdef int receive_entry(self, int member, object link, const Frame* frame, Plan plan,
                           Leader leader) except -1:
        """Log an entry, and apply it if that makes it chosen. Terms keep former leaders out, so an entry of
        an older plan is logged, too; only its application needs the current plan."""
        cdef ReplicaLog log = leader.log
        cdef uint64_t term = frame.header.actor, index = frame.header.annotation
        cdef uint64_t complete = frame.header.deadline_ms, last = log.last if term == log.accepted else 0
        cdef list changes = versions_in(frame.body, frame.body_bytes) if frame.body_bytes else []
        cdef uint64_t newest_hlc = newest_of(changes)
        if term < log.promised or plan.mine < 0:
            return self.answer(link, frame, HIGHER_TERM, log, "")
        if not self.coordinator.clock.believes(newest_hlc):
            return self.answer(link, frame, UNABLE, log, self.coordinator.clock.doubt(newest_hlc))
        if index > max(last, complete) + 1:
            return self.answer(link, frame, GAP, log, "")
        if index > last:
            try:
                log.append(term, index, frame.header.since, None if not changes else make_frame(
                    APPEND, &frame.header, frame.key, frame.key_bytes, frame.body, frame.body_bytes))
            except StoreError as error:
                return self.answer(link, frame, UNABLE, log, str(error))
            if not log.is_watched:
                log.is_watched = True
                self.watched.setdefault(log.group, None)
        log.leader, log.lease_ms = member, self.coordinator.env.steady_ms() + LEADER_LEASE_MS
        log.trim(term, complete)
        if leader.term:
            leader.drain()
        if changes and frame.header.flags & AT_ONCE and log.may_vote and frame.header.since == plan.since:
            try:
                if self.coordinator.replica.apply_all(changes) != COLD:
                    return self.coordinator.answers.stored(member, link, frame, TAKEN)
            except (StoreError, DamagedState):
                pass                       # the leader sends it again as a plain write, which reports this
        return self.answer(link, frame, LOGGED if log.may_vote else UNCOUNTED, log, "")

    cdef int answer(self, object link, const Frame* frame, uint8_t status, ReplicaLog log,
                    str text) except -1:
        cdef Header header
        cdef bytes body = text.encode()
        zero(&header)
        header.request, header.sent_hlc = frame.header.request, self.coordinator.clock.last
        header.since, header.status = frame.header.since, status
        header.flags = MAY_HAVE if log.may_have(frame.header.actor, frame.header.annotation) else 0
        return self.coordinator.env.answer(link, make_frame(APPENDED, &header, b"", 0, body, len(body)))


cdef list groups_of(Plan plan):
    """Return the groups of a partition that a replica at this node belongs to."""
    return [group_of(plan.partition, is_local) for is_local in range(1 + (plan.near != plan.everywhere))]


cdef bint is_possible(Plan plan, int level, uint32_t positions) except -1:
    try:
        return plan.need(level, True).possible(0, positions)
    except levels.BadLevel:                # this data centre gets its first replica, or loses its last
        return False
