"""All commit logs of a node: which one a command uses, their frames, and the regular work.

A partition has one log over all its replicas. If these lie in several data centres, each data centre has one
more for commands at LOCAL_QUORUM, so that those neither wait for the distance nor need the other side. The
effects of different logs merge like any concurrent writes.

A log has no leader until it is used (election.py). Without commands a replica calls an election in five
cases:

    entries are left in its log     the leader has gone, and the purge of tombstones waits for them
    it has forgotten its promises   it may vote again only after it has seen an entry complete
    the partition moves             the new replicas must know the highest term before the old ones leave
    the log goes out of use         its commands use the other log now, which waits (`awaited_election`)
    commands are to be expected     the majority is far away, and other logs are in use (readiness.py)
"""

from struct import Struct

from cluster.bus.headers cimport AppendedHeader, VoteHeader, take_header
from cluster.bus.roster cimport has_local_log, is_logged_level
from cluster.bus.transfer cimport transfer_ms
from cluster.bus.wire cimport (
    APPEND, APPENDED, APPLY, COMPLETED, DISK_FULL, LOCAL_LOG, SYNC_NOTE, SYNCED, VOTE)
from cluster.commits.follower cimport receive_entries
from cluster.commits.leader cimport Entry
from cluster.commits.log cimport group_of, member_in
from cluster.commits.lookahead cimport DEPTHS, prefetch_entry
from cluster.commits.replication cimport ReplicatedEntry
from cluster.requests.request cimport Request
from cluster.requests.write cimport Write
from cluster.storage.replica cimport SHORT_BUNDLE
from cluster.storage.store cimport PREFETCH_MAX, Span
from cluster.versions.version cimport Version
from libc.stdint cimport uint32_t

from cluster.bus.wire import BadFrame, frame_of
from cluster.commits.election import Election
from cluster.commits.fence import Fence
from cluster.commits.full_disks import FullDisks
from cluster.commits.log import read_terms
from cluster.commits.local_logs import LocalLogs
from cluster.commits.readiness import Readiness
from cluster.commits.seen_window import SeenWindow
from cluster.commits.unapplied import UnappliedEntries
from cluster.commits.voter import Voter
from cluster.commits.votes import Role
from cluster.commits.waiting_frames import WaitingFrames
from cluster.errors import StoreError
from cluster.quorum import levels
from cluster.timing import timers

cdef int QUORUM = levels.QUORUM, LOCAL_QUORUM = levels.LOCAL_QUORUM

NOTICE = Struct("<IQQB")       # group, term, the last durable index, the state of the term
GOING_ON, OVER, CLOSED = range(3)          # a closed term is over, and has left no entry undecided
SWEEP_MS = 200
# A follower keeps a slot until it knows that all its entries are complete. With many logs that takes a
# notice, and meanwhile each frame takes another slot, and so more of the memtable.
cdef Py_ssize_t NOTICE_AFTER_BYTES = 1 << 20
FORGET_SEEN_MS = 5000          # a write that is forgotten too early is merely logged again


cdef class CommitLogs(FrameHandler):
    """The logs are numbered by group (log.pyx)."""

    def __init__(self, Coordinator coordinator):
        self.coordinator, self.roster = coordinator, coordinator.roster
        self.leaders, self.notices, self.watched, self.campaigns = {}, {}, {}, {}
        self.seen_writes, self.older_seen_writes = set(), set()
        self.seen_window = SeenWindow(coordinator.env)
        coordinator.leases.renewals.on_notices = self.receive_notices
        coordinator.leases.grantor.fence = Fence(self)
        self.full_disks = FullDisks(coordinator, self.leaders)
        self.kept, self.readiness = KeptEntries(coordinator), Readiness(self)
        self.waiting_frames = WaitingFrames(coordinator.env, coordinator.commits)
        self.unapplied = UnappliedEntries(self)

    def use_plans(self, list plans, bint has_lost_disk):
        """Go by these plans. A leader that was elected under another one finishes its entries and resigns.
        `has_lost_disk` says that this node's store has replaced one that held promises."""
        cdef Plan plan
        cdef Leader leader
        cdef bint is_start = self.slots is None
        self.has_lost_disk = has_lost_disk
        if is_start:
            self.slots = Slots(self.coordinator.env, self.roster.slot_shift)
            self.by_group = [None] * group_of(len(plans), False)
            self.coordinator.replica.staged = self.by_group.copy()
            self.local_logs = LocalLogs(self.coordinator.env.store)
            self.stored_terms = read_terms(self.coordinator.env.store, len(self.by_group))
        for plan in plans:
            for group in groups_of(plan) if plan.mine >= 0 else []:
                leader = self.leader_of(group)
                if leader.log.is_local:
                    self.local_logs.groups.add(group)
                if not leader.log.may_vote:
                    self.watched.setdefault(group, None)
        for group in sorted({*self.slots.found, *self.local_logs.groups}):
            self.leader_of(group)
        if is_start and self.roster.defaults.wait_for_sync:
            self.unapplied.find()
        for group, leader in list(self.leaders.items()):
            plan = plans[leader.log.partition]
            if self.is_ending(group, plan):
                self.watched.setdefault(group, None)
            if leader.leads() and leader.plan.since != plan.since:
                leader.drain()

    cpdef Leader leader_for(self, Plan plan, int level):
        """Return this node's Leader, elected or not, of the log that commands at a level use.

        Return None if the command goes without a log: its level is below a majority."""
        if plan.mine < 0 or not is_logged_level(plan, level):
            return None
        return self.leader_of(group_of(plan.partition, has_local_log(plan, level)))

    cpdef bint has_majority(self, Plan plan, int level) except -1:
        """Return whether enough replicas are alive for a Leader's level, or merely have not been met yet."""
        return is_possible(plan, level, self.roster.expected(plan))

    def expected(self, Plan plan):
        """Return the positions of the replicas that are alive, or merely have not been met yet."""
        return self.roster.expected(plan)

    cdef Leader leader_of(self, int group):
        cdef Leader leader = <Leader>self.by_group[group]
        cdef Plan plan
        if leader is None:
            plan = self.roster.plans[group >> 1]
            log = ReplicaLog(self.slots, group, not self.has_lost_disk or self.roster.me in plan.newcomers,
                             self.stored_terms.pop(group, (0, None)))
            leader = self.leaders[group] = self.by_group[group] = Leader(
                self.coordinator.writes, self.coordinator.settled, log,
                LOCAL_QUORUM if log.is_local else QUORUM, self.notices)
            leader.election = Election(self, leader)
            leader.log.named_leader = (
                &self.coordinator.leases.grantor.given[plan.partition].leaders[group & 1])
            leader.log.publish()
            if log.count:
                self.watched[group] = None
        return leader

    # -- for repair and moves -----------------------------------------------------------------

    def forget_promises(self, Plan plan):
        """Take the vote from this node's logs of a partition. Return whether the store has taken that."""
        cdef bint is_stored = True
        for group in {*groups_of(plan), *self.local_logs.groups & {group_of(plan.partition, True)}}:
            self.watched.setdefault(group, None)
            try:
                self.leader_of(group).log.forget_promises()
            except StoreError:
                is_stored = False
        return is_stored

    def abstains(self, Plan plan):
        """Return whether one of this node's logs of a partition has no vote."""
        return not all([self.leader_of(group).log.may_vote for group in groups_of(plan)])

    def oldest_hlc(self, int partition):
        """Return the oldest timestamp that an entry of a partition may still bring to the data, or 0."""
        leaders = [self.leaders.get(group)
                   for group in (group_of(partition, False), group_of(partition, True))]
        return min(filter(None, [leader.log.oldest_hlc() for leader in leaders if leader]), default=0)

    def settle(self, Plan plan, dead, bint only_local=False):
        """Return whether the logs of a moving partition have completed an entry under its plan, and work
        towards that if not. A log whose majority is among the `dead` members is not waited for. With
        `only_local`, the log over all replicas is left to another node: two candidates could split the votes
        for ever."""
        cdef Leader leader
        cdef bint is_settled = True
        left = sum([1 << position for position, member in enumerate(plan.replicas) if member not in dead])
        for group in groups_of(plan)[only_local:]:
            leader = self.leader_of(group)
            if leader.log.settled_since < plan.since and is_possible(plan, leader.level, left):
                leader.election.establish()
                is_settled = False
        return is_settled

    def awaited_election(self, Plan plan, bint is_local):
        """Return the Election of the other log if this one may not have a leader yet, else None. LOCAL_QUORUM
        changes its log when a second data centre begins to copy the partition, and when it has lost its last
        replica. The former log must first decide its unfinished entries. A single replica has none."""
        cdef Leader former = self.by_group[group_of(plan.partition, not is_local)]
        if former is None or former.log.settled_since >= plan.since or plan.readable == 1:
            return None
        is_spreading = plan.everywhere != plan.near == plan.sets[0] == (1 << plan.readable) - 1
        must_wait = is_spreading if is_local else self.is_ending(former.log.group, plan)
        return former.election if must_wait else None

    def is_ending(self, int group, Plan plan):
        """Return whether a group is a local log that is out of use, but not settled yet."""
        return group in self.local_logs.groups and (plan.mine < 0 or group not in groups_of(plan))

    # -- regular work -------------------------------------------------------------------------

    cdef int tick(self) except -1:
        cdef uint64_t now_ms = self.coordinator.env.monotonic_ms
        for election in list(self.campaigns):
            election.tick()
        if self.coordinator.replica.unapplied is not None:
            self.unapplied.tick()
        if now_ms >= self.sweep_ms and self.slots is not None:
            self.sweep_ms = now_ms + SWEEP_MS
            self.send_notices()
            self.slots.clear()
            self.kept.forget_old()
            self.readiness.tick()
            self.find_abandoned(now_ms)
            self.local_logs.save()
            self.coordinator.leases.grantor.fence.forget_old()
            self.full_disks.tick()
            self.slots.has_full_peers = bool(self.full_disks.until_ms)
        if now_ms >= self.forget_seen_ms:
            self.forget_seen_ms = now_ms + FORGET_SEEN_MS
            self.seen_writes, self.older_seen_writes = set(), self.seen_writes
        return 0

    def send_notices(self):
        """Tell followers how far the logs are complete that have gone quiet, and who has resigned. Mere
        progress may wait for a renewal of leases, unless the followers hold much for it."""
        cdef bint may_wait = self.answered_bytes < NOTICE_AFTER_BYTES and not any(self.notices.values())
        cdef Plan plan
        cdef dict bodies = {}
        cdef Leader leader
        for group, resigned in self.notices.items():
            leader, has_resigned = self.leaders[group], resigned is not None
            leader.has_notice = False
            plan, term, complete, is_closed = resigned or (leader.plan, leader.term, leader.durable, False)
            state = CLOSED if is_closed else OVER if has_resigned else GOING_ON
            if has_resigned:               # entries may have stayed behind
                self.watched.setdefault(group, None)
            for member in plan.replicas:
                if member != self.roster.me and (plan.is_near(member) or not leader.log.is_local):
                    bodies.setdefault(member, []).append(NOTICE.pack(group, term, complete, state))
        self.notices.clear()
        self.answered_bytes = 0
        for member, parts in bodies.items():
            body = b"".join(parts)
            if not (may_wait and self.coordinator.leases.renewals.carries(member, body)):
                self.coordinator.env.send(member, frame_of(chr(COMPLETED), body=body))

    def tell_deposed(self, ReplicaLog log, int candidate):
        """Tell the last leader of a log, which the candidate may not reach, that its term is over here."""
        cdef int member = member_in(log.accepted)
        if log.accepted and member != candidate and member != self.roster.me:
            self.coordinator.env.send(member, frame_of(
                chr(COMPLETED), body=NOTICE.pack(log.group, log.accepted, 0, OVER)))

    def find_abandoned(self, uint64_t now_ms):
        """Under a load of logged commands a follower watches all logs, so this loop calls little Python."""
        cdef Leader leader
        cdef ReplicaLog log
        cdef Plan plan
        cdef bint is_ending
        cdef bint are_near = not (self.roster.farthest_ms or self.coordinator.env.timers.slowest_ms)
        near_ms, draw = timers.ABANDONED.at(0), self.coordinator.env.random.random
        for group, seen in list(self.watched.items()):
            leader = self.leaders[group]
            log, plan = leader.log, self.roster.plans[leader.log.partition]
            is_ending = log.is_local and self.is_ending(group, plan)
            if is_ending and (plan.mine < 0 or log.settled_since >= plan.since):
                self.local_logs.groups.remove(group)
                is_ending = False
            if plan.mine < 0 or (log.is_local and not is_ending and group not in groups_of(plan)):
                log.trim(log.accepted, log.last)       # the move has settled the log without this node
            if plan.mine < 0 or (log.may_vote and not leader.log.count and not is_ending):
                del self.watched[group]
                leader.log.is_watched = False
            elif seen is None or seen[0] != (log.accepted, log.last):
                wait_ms = near_ms if are_near else leader.election.length_ms(timers.ABANDONED)
                due_ms = now_ms + wait_ms * (1 + draw()) * log.may_vote
                self.watched[group] = (log.accepted, log.last), due_ms
            elif now_ms >= seen[1] and not self.may_be_in_flight(leader.log, now_ms - int(seen[1])):
                self.watched[group] = None
                leader.election.establish()

    def may_be_in_flight(self, ReplicaLog log, uint64_t overdue_ms):
        """Return whether a log's leader lives, and long entries or a busy replica explain its silence.
        Nobody's being busy explains the entries that this node has proposed before its restart."""
        cdef int member = member_in(log.accepted)
        cdef bint is_left_over = member == self.roster.me and log.count and not log.first
        return self.roster.is_alive(member) and (
            (not is_left_over and self.roster.is_patient(self.roster.plans[log.partition]))
            or overdue_ms < transfer_ms(log.tail_bytes()))

    def stats(self):
        """Return counters by name."""
        cdef Leader leader
        return {"commit_logs_led": sum([leader.role is Role.LEADER for leader in self.leaders.values()]),
                "commit_log_entries": sum([leader.log.count for leader in self.leaders.values()]),
                "commit_logs_without_vote": sum([
                    not leader.log.may_vote and leader.election.plan.mine >= 0
                    for leader in self.leaders.values()]),
                "commit_log_elections": self.elections}

    # -- frames -------------------------------------------------------------------------------

    cdef int receive(self, int member, object link, const Frame* frame) except -1:
        cdef Plan plan
        cdef VoteHeader header
        if self.slots is None:
            return 0
        if frame.kind == COMPLETED:
            return self.receive_notices(member, frame.body[:frame.body_bytes])
        if frame.kind == DISK_FULL:
            self.full_disks.receive(member, frame.header.flags)
            self.slots.has_full_peers = bool(self.full_disks.until_ms)
            return 0
        if frame.kind == APPEND:
            return receive_entries(self, member, link, frame)
        if frame.kind == APPLY:
            return self.kept.receive(member, link, frame)
        if frame.kind == SYNC_NOTE:
            if frame.header.request:
                self.waiting_frames.receive_note((member, frame.header.request))
            else:                          # the leader wants to resign
                self.coordinator.commits.hurry()
            return 0
        if frame.kind == APPENDED and frame.header.status == SYNCED:
            return self.receive_synced(member, frame)
        if frame.kind == APPENDED:
            return self.receive_answers(member, frame[0])
        plan = self.roster.plan_of(frame.key)
        take_header(&header, frame)
        if frame.kind == VOTE and member_in(header.term) != member:
            raise BadFrame("a term of another member")
        if header.since > plan.since:
            return self.coordinator.answers.refuse_plan(member, link, frame)
        leader = self.leader_of(group_of(plan.partition, header.flags & LOCAL_LOG != 0))
        if frame.kind == VOTE:
            Voter(leader.election, member, link, header.term, header.since,
                  (header.known_term, header.last_index)).answer()
        else:
            self.coordinator.sweeps.holds.take_from_vote(frame.key[2:frame.key_bytes])
            leader.election.receive(member, dict(header), frame.body[:frame.body_bytes])
        return 0

    def receive_notices(self, int member, bytes body):
        cdef Leader leader
        for group, term, complete, state in NOTICE.iter_unpack(body):
            leader, has_resigned = self.leaders.get(group), state != GOING_ON
            if leader is not None and has_resigned and 0 != term == leader.term:
                leader.drain()
            elif leader is not None and leader.log.accepted == term and member_in(term) == member:
                leader.log.trim(term, complete)
                if has_resigned and term == leader.log.promised:       # a later vote keeps its head start
                    leader.log.leader = -1
            if leader is not None and has_resigned and member_in(term) == member:
                leader.log.note_resigned(term, state == CLOSED)
        return 0

    cdef int receive_answers(self, int member, Frame frame) except -1:
        """Take a follower's answer, which holds for several requests in a row."""
        cdef Span[PREFETCH_MAX] keys
        cdef Request request
        cdef AppendedHeader header
        take_header(&header, &frame)
        cdef uint64_t number, stop, first = header.request, end = first + header.entries
        cdef int count, depth
        while first < end:
            count, stop = 0, first + min(end - first, <uint64_t>(PREFETCH_MAX // SHORT_BUNDLE))
            for number in range(first, stop):
                self.coordinator.requests.prefetch(number)
            for depth in range(<int>DEPTHS):
                for number in range(first, stop):
                    prefetch_entry(self, self.coordinator.requests.find(number), depth)
            for number in range(first, stop):
                request = self.coordinator.requests.find(number)
                if type(request) is Write and (<Write>request).changes and (
                        not request.tally.acks):       # it is applied next
                    count += first_keys((<Write>request).changes, keys + count)
                    if type(request.course) is ReplicatedEntry and header.entries > 1:
                        self.answered_bytes += (<Entry>request.course).size
            self.coordinator.prefetch_keys(keys, count)
            for number in range(first, stop):
                frame.header.request = number
                self.coordinator.requests.receive(member, &frame)
            first = stop
        if self.answered_bytes >= NOTICE_AFTER_BYTES:
            self.send_notices()
        return 0

    cdef int receive_synced(self, int member, const Frame* frame) except -1:
        """A follower has synced the data of several entries in a row, which it had acknowledged before."""
        cdef Request request
        cdef AppendedHeader header
        cdef uint64_t number
        cdef int position
        take_header(&header, frame)
        for number in range(header.request, header.request + header.entries):
            request = self.coordinator.requests.find(number)
            if request is not None and request.tally.unsynced and request.plan.since == header.since and (
                    (position := request.plan.position(member)) >= 0):
                request.tally.unsynced &= ~(1 << position)
                request.course.judge(request)
        return 0


cdef int first_keys(list changes, Span* keys) except -1:
    """Fill in the keys of an entry that applying it would not prefetch, and return how many they are."""
    cdef int at, count = min(len(changes), <int>SHORT_BUNDLE)
    for at in range(count):
        keys[at] = Span((<Version>changes[at]).key, len((<Version>changes[at]).key))
    return count


cdef list groups_of(Plan plan):
    """Return the groups of a partition that a replica at this node belongs to."""
    return [group_of(plan.partition, is_local) for is_local in range(1 + (plan.near != plan.everywhere))]


cdef bint is_possible(Plan plan, int level, uint32_t positions) except -1:
    try:
        return plan.need(level, True).possible(0, positions)
    except levels.BadLevel:                # this data centre gets its first replica, or loses its last
        return False
