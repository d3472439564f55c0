"""The followers' answers to an entry: it is chosen when a majority has logged it, and is then applied.

A chosen entry is applied like any other write (requests/writes.pyx), which brings hints, read leases and
moves along. Where the leader and one follower are a majority, that follower applies the entry as it logs it,
and a command takes one round trip; otherwise it takes two, and the second only names the entry
(chosen_entries.pyx).
"""

cimport cython
from cluster.bus.headers cimport AppendedHeader
from cluster.bus.results cimport NO_QUORUM, OPEN, SUCCESS
from cluster.bus.wire cimport (
    ACKNOWLEDGE, APPENDED, APPLIED, AT_ONCE, BEFORE_SYNC, GAP, HEARD, HIGHER_TERM, LOGGED, MAY_HAVE, NOTHING,
    STORED, UNCOUNTED, WORKING, Frame, complaint_in,
)
from cluster.commits.append_frames cimport ask_to_apply, body_of, end_of_whole_ms, frame_for, with_patches
from cluster.commits.leader cimport CHOSEN, COMMITTED, SENT, STAGED, Leader, Proposer, overlaps_syncs
from cluster.leases.grants cimport held_ms, length_in
from cluster.quorum.tally cimport Tally
from cluster.requests.request cimport Request
from cluster.requests.write cimport PERHAPS_STORED, Write
from cluster.requests.writes cimport Writes
from libc.stdint cimport uint32_t, uint64_t

from cluster.bus.wire import BadFrame
from cluster.quorum import outcome
from cluster.quorum.failure import refusal
from cluster.timing import timers


@cython.final
cdef class ReplicatedEntry(Entry):
    """The course of an entry's request."""

    cdef int receive(self, Request any_request, int position, const Frame* frame) except -1:
        cdef Write request = <Write>any_request
        cdef Frame acknowledgement
        cdef uint64_t granted_ms = length_in(
            (<const AppendedHeader*>&frame.header).granted_ms if frame.kind == APPENDED else 0)
        self.granted_ms = min(self.granted_ms or granted_ms, granted_ms)
        if frame.kind == APPENDED and frame.header.status == HEARD:
            return self.receive_heard(position)
        if frame.kind == APPENDED and frame.header.status != STORED:
            if frame.body_bytes and self.phase < CHOSEN and request.result == OPEN:
                request.text = complaint_in(frame)
            return self.receive_unapplied(position, frame.header.status, frame.header.flags & MAY_HAVE)
        if frame.kind == APPENDED:
            acknowledgement = frame[0]
            acknowledgement.kind, acknowledgement.header.status = ACKNOWLEDGE, APPLIED
            acknowledgement.header.hlc, frame = request.hlc, &acknowledgement
        if frame.kind != ACKNOWLEDGE or not self.size:
            return 0
        if frame.header.status == WORKING:
            if self.is_applying() and not request.is_blocked():
                self.leader.writes.receive(request, position, frame)
            return 0
        if frame.header.status == NOTHING:
            return send_body(self, position)
        if self.phase < CHOSEN:            # the follower has applied it at once
            if request.result != OPEN or not self.exposed >> position & 1:
                return 0
            if not self.need.met(self.logged | 1 << position):
                raise BadFrame("an entry is said to be applied, although no majority has logged it")
            self.logged |= 1 << position
            self.choose()
        if not request.is_blocked() and request.plan.since == frame.header.since:
            if frame.header.flags & BEFORE_SYNC:
                request.tally.unsynced |= request.tally.open & 1 << position
            self.leader.writes.receive(request, position, frame)
        self.check_durable()
        return self.check_level()

    cdef int receive_heard(self, int position) except -1:
        """A majority that has heard of the entry has elected nobody else, so its read waits for no disk."""
        self.heard |= 1 << position | self.leader.log.may_vote << self.plan.mine
        if self.wants_heard and self.readers and self.need.met(self.heard):
            self.wants_heard = False
            self.extend_lease()
            (<Proposer>self.readers.pop(0)).decided(self.leader, COMMITTED, None)
        return 0

    cdef int receive_unapplied(self, int position, int status, bint may_have) except -1:
        """Take the answer of a follower that has only logged the entry, or not even that."""
        cdef Write request = self.request
        cdef Leader leader = self.leader
        cdef uint32_t bit = 1 << position
        if self.phase == STAGED or not self.voters & bit:
            return 0
        if status == GAP:
            leader.whole_until_ms = max(leader.whole_until_ms, end_of_whole_ms(self, position))
            if self.is_in_flight():
                self.lacking |= bit
                return leader.resend(position, self.head.index)
        if status == LOGGED or status == UNCOUNTED:
            self.logged |= bit
            self.keeping |= bit
            self.counted |= bit if status == LOGGED else 0
            self.exposed |= bit
        elif not may_have and not self.logged & bit and (status == HIGHER_TERM or not self.is_resent):
            self.exposed &= ~bit
        self.met_higher_term |= status == HIGHER_TERM
        if request.tally.open & bit:
            request.tally.lose(bit)
            if self.is_applying() and not request.is_blocked():
                leader.writes.send_to(request, bit)
        self.judge(request)
        if status == HIGHER_TERM and leader.term == self.head.term:
            leader.election.note_higher_term()
        return 0

    cdef int judge(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        cdef Tally tally = request.tally
        cdef Writes writes = self.leader.writes
        if self.is_over:
            return 0
        if self.is_applying():
            if not request.is_blocked():
                writes.judge(request)
            self.check_durable()
            return self.check_level()
        if request.result != OPEN:
            return writes.requests.forget(request) if tally.over() else 0
        if self.phase == STAGED:
            if self.is_abandoned or tally.refused:
                tally.open = 0
                return writes.requests.finish(request, NO_QUORUM, refusal(f"MISCONF {request.text}"))
            return 0
        if self.need.met(self.counted) or self.logged == self.voters:
            return self.choose()
        if self.logged != self.counted and self.leader.election.are_all(self.plan, self.need, self.logged):
            return self.choose()
        if tally.open:
            return 0
        tally.acks = self.counted
        request.note_sent(self.exposed)
        failure = (outcome.no_quorum(writes.roster, request, True, self.level) if self.exposed
                   else outcome.not_logged(writes.roster, request, self.level))
        return writes.requests.finish(request, NO_QUORUM, failure)

    cdef int choose(self) except -1:
        cdef Leader leader = self.leader
        cdef Tally tally = self.request.tally
        cdef uint32_t mine = 1 << self.plan.mine
        if self.phase != SENT or not self.need.met(self.logged):
            leader.env.halt(f"entry {self.head.index} of log {self.head.group} is chosen in phase "
                            f"{<int>self.phase}, when {self.need.counted(self.logged)} of the "
                            f"{self.need.total} replicas that it needs have logged it")
        self.phase = CHOSEN
        self.extend_lease()
        if not self.logged & mine:
            tally.lose(mine)
            leader.writes.commits.lags_until_ms = leader.env.monotonic_ms + timers.LAGGING_SYNC.near_ms
        if not self.size:
            return leader.writes.requests.finish(self.request, SUCCESS, None)
        if self.exposed:
            self.request.expose(PERHAPS_STORED)
        if self.is_early:
            tally.unsynced |= self.logged & mine
        if overlaps_syncs(leader) and leader.env.timers.slowest_ms:
            tally.lose(slow_readers(self))
        return leader.writes.apply_chosen(self.request)

    cdef int extend_lease(self) except -1:
        cdef Leader leader = self.leader
        if leader.term == self.head.term:
            leader.lease_ms = max(leader.lease_ms, self.began_ms + held_ms(length_in(self.granted_ms)))
        return 0

    cdef int send_again(self, int position) except -1:
        cdef uint32_t bit = 1 << position
        self.is_resent = True
        self.lacking &= ~bit
        frame = frame_for(self, body_of([self]), AT_ONCE * self.need.met(self.counted | bit))
        if self.leader.roster.ask(self.plan.members[position], frame):
            self.exposed |= bit
            if self.phase < CHOSEN and not self.is_over:
                self.request.tally.ask(bit)
        return 0

    cdef uint32_t send_short(self, Request request, uint32_t positions) except? 0:
        """Name the chosen entry to the followers that have confirmed it, and give its patches to the replicas
        outside its log."""
        cdef Leader leader = self.leader
        cdef uint32_t named = positions & self.keeping, patched = positions & ~self.voters
        if not (named or patched) or request.plan is not self.plan:
            return positions
        if self.phase < CHOSEN or named & ~self.logged:
            leader.env.halt(f"entry {self.head.index} of log {self.head.group} is applied without its body, "
                            f"although it is not chosen, or a follower has not confirmed it")
        self.keeping &= ~named
        if named:
            ask_to_apply(self, named, b"", BEFORE_SYNC * self.is_early)
        if not patched or self.patches is None or leader.env.monotonic_ms < leader.whole_outside_until_ms:
            return positions & ~named
        ask_to_apply(self, patched, with_patches(body_of([self]), [self]), 0)
        self.patches = None
        return positions & ~named & ~patched

    cdef int begin_again(self, Request request) except -1:
        return self.leader.writes.begin_again(request)

    cdef object give_up(self, Request request):
        if self.phase < CHOSEN:
            request.tally.acks = self.counted
        return outcome.timed_out(self.leader.writes.roster, request, True, self.level)

    cdef int ended(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        self.is_over = True
        if self.is_applying():
            self.leader.writes.ended(request)
        else:
            self.leader.writes.stop_counting(request)
        self.check_durable()
        return self.check_level()


cdef uint32_t slow_readers(Entry entry) except? 0:
    """Return the followers that read alone, and would apply a chosen entry only after a slow sync. They get
    it once more, as a write, and say at once that they have heard of it (requests/answers.pyx)."""
    cdef uint32_t readers = entry.leader.writes.spares.readers(entry.plan) & ~entry.logged, slow = 0
    cdef int position
    for position in range(entry.plan.count if readers else 0):
        if entry.plan.members[position] in entry.leader.env.timers.sync_times:
            slow |= 1 << position
    return readers & slow


cdef int send_body(Entry entry, int position) except -1:
    """Send a chosen entry whole to a replica that does not keep it, or lacks the base of a patch."""
    cdef Write request = entry.request
    cdef uint32_t bit = 1 << position
    if not entry.is_applying() or not request.tally.open & bit:
        return 0
    if not entry.voters & bit:
        entry.leader.whole_outside_until_ms = end_of_whole_ms(entry, position)
    request.tally.lose(bit)
    if not request.is_blocked():
        entry.leader.writes.send_to(request, bit)
    return entry.judge(request)
