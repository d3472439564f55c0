"""Deleting a database (FLUSHDB, FLUSHALL): everything in it that is older than now, wherever it is.

This is the way of spread databases and of the lower levels. Otherwise the leader of a whole database logs the
flush (storage/flush_records.pxd).

All who hold something are asked. It takes so many of them that each key has the replicas of its level there;
who misses it hears of it as of any other write. A Plan has no room for them all, so a SweepTally counts them.
The request's own Plan has only this node, and its Tally has one more position for all the others together.

A node whose clock is ahead may have acknowledged writes newer than the stamp that are older than this request
all the same. It says so, and then all are swept once more, past it.

A leader may have stamped a command later than the sweep before that arrived. The command's versions would
survive with all that they were built on, beside older keys of the same transactions that do not. So each node
*holds* the logged commands of the database from the first round until it is released. It answers MISSED while
any of them has a later stamp than the sweep, which is then repeated.
"""

from functools import partial
from types import SimpleNamespace

cimport cython
from cluster.bus.headers cimport AckHeader, take_header
from cluster.bus.results cimport NO_QUORUM, OPEN, SUCCESS
from cluster.bus.wire cimport (
    ACKNOWLEDGE, APPLIED, AWAITED, INSISTS, LAST_ROUND, MISSED, QUIET, STALE, SUPERSEDED, SWEEP, Frame,
    Header, complaint_in, make_frame, zero,
)
from cluster.errors import StoreError
from cluster.leases.grants cimport LEASE_MS
from cluster.placement.keys cimport DATABASE_AT
from cluster.quorum.need cimport Need
from cluster.quorum.plan cimport EVERYONE, Plan
from cluster.quorum.tally cimport Tally
from cluster.requests.request cimport Sink
from cluster.requests.write cimport UNSENT, may_restamp
from cpython.bytes cimport PyBytes_AS_STRING
from libc.stdint cimport uint8_t, uint32_t

from cluster.bus.wire import frame_of
from cluster.quorum import levels, outcome
from cluster.quorum.failure import refusal
from cluster.quorum.sweep_tally import SweepTally, mask_of
from cluster.timing import timers

cdef enum:
    OWN = 1                    # the positions of a sweep's Tally, as bits
    OTHERS = 2


@cython.no_gc
cdef class Sweep(StampedRequest):
    """In either state a time-out leaves its outcome unknown."""


cdef class SweepHolds:
    """Keeps the commands that this node runs as a leader on one side of each sweep."""

    def __init__(self, Environment env):
        self.env = env

    cdef void note_write(self, const char* key) noexcept:
        """A logged command has just stamped a version of a stored key."""
        self.written_hlc[<uint8_t>key[DATABASE_AT]] = self.env.clock.last

    cdef bint is_held(self, const char* key) except -1:
        cdef uint64_t until_ms = self.held_until_ms[<uint8_t>key[DATABASE_AT]]
        return until_ms != 0 and self.env.steady_ms() < until_ms

    cdef bint is_any_swept(self, dict keys, uint64_t rounds) except -1:
        """Return whether the database of one of these stored keys has been swept since so many rounds."""
        cdef bytes key
        if rounds != self.rounds:
            for key in keys:
                if self.last_round[<uint8_t>key[DATABASE_AT]] > rounds:
                    return True
        return False

    cdef bint admit(self, int database, uint64_t hlc) except -1:
        """Hold a database for a round of a sweep. Return False if another round is needed."""
        if hlc <= self.emptied_hlc[database]:
            return True
        self.last_round[database] = self.rounds = self.rounds + 1
        self.held_hlc[database] = max(self.held_hlc[database], hlc)
        self.held_until_ms[database] = self.env.steady_ms() + self.env.timers.anywhere(timers.SWEEP_HOLD)
        if self.written_hlc[database] >= hlc:
            return False
        self.emptied_hlc[database] = hlc
        return True

    def note_flush(self, int database):
        """A commit log has flushed a database, so what commands have read of it is outdated."""
        self.last_round[database] = self.rounds = self.rounds + 1

    cdef void release(self, int database, uint64_t hlc) noexcept:
        """The sweep with this stamp is over. A later one may still be under way."""
        if hlc >= self.held_hlc[database]:
            self.held_until_ms[database] = 0


cdef class Sweeps(Course):
    def __init__(self, Requests requests, Replica replica, Grantor grantor, Commits commits):
        self.grantor, self.holds = grantor, SweepHolds(requests.env)
        self.requests, self.roster, self.commits = requests, requests.roster, commits
        self.env, self.replica, self.clock = requests.env, replica, requests.env.clock

    def sweep(self, int database, Sink sink, uint32_t timeout_ms, int level):
        """`database` is a physical one."""
        cdef Sweep request = Sweep.__new__(Sweep)
        self.requests.add(request, self, self.everyone(), sink, level, timeout_ms)
        request.heard_until_ms = request.began_ms + self.requests.defaults.write_timeout_ms
        request.key = bytes([database])
        if self.clock.agreed:
            self.begin(request)
        else:
            self.requests.finish(request, NO_QUORUM, outcome.NO_AGREED_TIME)

    def announce(self, int database, uint64_t hlc, uint64_t actor, Plan plan):
        """Tell the members outside a plan of a flush that its commit log has chosen. Nobody waits for them,
        since they hold no key of the database."""
        frame = frame_of(chr(SWEEP), bytes([database]), hlc=hlc, actor=actor, sent_hlc=self.clock.last)
        for member in range(len(self.roster.members)):
            if plan.position(member) < 0 and member != self.roster.me and self.roster.is_alive(member):
                self.env.send(member, frame)

    cdef int begin(self, Sweep request) except -1:
        if self.env.broken_invariant is not None:
            return self.requests.end_halted(request)
        answers = request.answers = SweepTally(
            [members for plan in self.roster.plans for members in plan.replica_sets()], request.level)
        if not answers.is_met_by(mask_of(filter(self.roster.is_alive, answers.members))):
            text = (f"NOQUORUM deleting a whole database needs write level {levels.text_of(request.level)} "
                    f"for every key, and {self.missing(answers)} cannot be reached")
            return self.requests.finish(request, NO_QUORUM, (
                refusal(text) if request.exposure == UNSENT else f"{text}; it may still take effect"))
        if request.hlc == 0:
            self.stamp(request)
        return self.send_round(request)

    cdef int begin_again(self, Request any_request) except -1:
        """Replicas know of others than this node did. It keeps its dot."""
        cdef Sweep request = <Sweep>any_request
        request.plan = self.everyone()
        return self.begin(request)

    cdef int stamp(self, Sweep request) except -1:
        request.hlc, request.actor = self.clock.tick(), self.roster.actor
        request.has_missed_command = False
        return 0

    cdef int send_round(self, Sweep request) except -1:
        cdef Header header
        cdef bytes frame
        cdef Tally tally = request.tally
        answers = request.answers
        tally.begin()
        answers.begin()
        zero(&header)
        header.request, header.sent_hlc = request.id, request.hlc - 1      # (see Answers.receive_sweep)
        header.hlc, header.actor, header.since = request.hlc, request.actor, request.plan.since
        header.flags = AWAITED | LAST_ROUND * (request.rounds != 0) | INSISTS * (request.state == INSISTING)
        frame = make_frame(SWEEP, &header, PyBytes_AS_STRING(request.key), 1, b"", 0)
        try:
            self.replica.sweep(request.key[0], request.hlc, request.actor)
            self.holds.admit(request.key[0], request.hlc)
            if request.state == INSISTING:
                self.grantor.give_anew()
                request.lease_left_ms = max(request.lease_left_ms, self.grantor.left_ms())
            if self.roster.me in answers.members:
                tally.ask(OWN)
                answers.ask(self.roster.me)
                self.commits.add(request)
        except StoreError as error:
            request.text = str(error)
        for member in answers.members:
            if member != self.roster.me and self.env.send(member, frame):
                tally.ask(OTHERS)
                answers.ask(member)
        request.note_sent(tally.open)
        return self.judge(request)

    cdef int receive_outside(self, Request any_request, int member, const Frame* frame) except -1:
        cdef Sweep request = <Sweep>any_request
        cdef AckHeader ack
        take_header(&ack, frame)
        cdef int status = ack.status
        answers = request.answers
        if not answers.is_open(member):
            return 0
        request.lease_left_ms = max(request.lease_left_ms, ack.lease_left_ms)
        if status == STALE:
            answers.lose(member)
            request.tally.fenced = OTHERS
            self.requests.behind.ask(member)
        elif frame.kind != ACKNOWLEDGE or ack.hlc != request.hlc:
            return 0
        elif status == APPLIED:
            answers.take(member)
        elif status in (SUPERSEDED, MISSED) and self.clock.believes(ack.newest_hlc):
            answers.take(member)               # it has swept what is older
            request.has_missed_command |= status == MISSED
            request.tally.older = OTHERS
            request.newest_hlc = max(request.newest_hlc, ack.newest_hlc)
        else:
            answers.refuse(member)
            request.tally.refused |= OTHERS
            request.text = (self.clock.doubt(ack.newest_hlc) if status in (SUPERSEDED, MISSED)
                            else complaint_in(frame))
        return self.judge(request)

    cdef int outsider_lost(self, Request any_request, int member) except -1:
        cdef Sweep request = <Sweep>any_request
        if not request.answers.is_open(member):
            return 0
        request.answers.lose(member)
        return self.judge(request)

    cdef int judge(self, Request any_request) except -1:
        cdef Sweep request = <Sweep>any_request
        cdef Tally tally = request.tally
        reconcile(tally, request.answers, self.roster.me)
        if request.result != OPEN:
            return self.requests.forget(request) if tally.over() else 0
        if request.answers.enough():
            is_final = request.rounds or request.state == INSISTING    # what is newer has come beside it
            if not request.has_missed_command and (not tally.older or is_final):
                return 0 if self.waits_for_leases(request) else self.finish(request, SUCCESS, None)
            if not may_restamp(request):
                return self.finish(request, NO_QUORUM, outcome.overtaken_for_ever(request.rounds))
            request.rounds += 1
            self.restamps += 1
            self.clock.follow(request.newest_hlc)
            self.stamp(request)
            return self.send_round(request)
        if request.answers.hopeful():
            return 0
        if tally.fenced:
            return self.requests.outrun(request)
        return self.finish(request, NO_QUORUM, outcome.no_quorum(self.roster, weakest_part(request), True))

    cdef int finish(self, Sweep request, int result, failure) except -1:
        self.release(request)
        return self.requests.finish(request, result, failure)

    cdef int release(self, Sweep request) except -1:
        """Let the commands of the database go on everywhere."""
        cdef Header header
        zero(&header)
        header.sent_hlc, header.hlc, header.flags = self.clock.last, request.hlc, QUIET
        header.actor = request.actor
        frame = make_frame(SWEEP, &header, PyBytes_AS_STRING(request.key), 1, b"", 0)
        self.holds.release(request.key[0], request.hlc)
        for member in request.answers.members:
            if member != self.roster.me:
                self.env.send(member, frame)
        return 0

    cdef bint waits_for_leases(self, Sweep request) except -1:
        """Whoever has not answered may read by one, and show what is deleted (leases.pyx). So if it is silent
        the others are told once more: they give it none as before, and what it has is over soon."""
        cdef uint64_t now_ms = self.env.steady_ms()
        if request.answers.have_all_answered():
            return False
        if request.wait_until_ms == 0 and request.state == INSISTING:
            self.look_again_in(request, max(<uint32_t>LEASE_MS, request.lease_left_ms))
        elif request.wait_until_ms == 0 and request.answers.open:
            self.look_again_in(request, self.env.timers.anywhere(timers.SWEEP_ANSWER))
        if now_ms < request.wait_until_ms:
            return True
        if request.state == INSISTING:
            return False
        request.state, request.wait_until_ms = INSISTING, 0
        if self.env.timers.farthest_ms and not self.requests.defaults.is_short(request.timeout_ms):
            self.requests.await_timeout(request)       # all rounds and a long lease do not fit into one
        self.release(request)
        self.requests.renumber(request)        # a late answer has the same stamp, but has ended no lease
        self.send_round(request)
        return True

    def look_again_in(self, Sweep request, ms):
        request.wait_until_ms = self.env.steady_ms() + ms
        self.env.call_later(ms + 1, partial(self.look_again, request))

    def look_again(self, Sweep request):
        """The timer may be ahead of the clock of the leases."""
        cdef uint64_t now_ms = self.env.steady_ms()
        if request.result == OPEN and now_ms < request.wait_until_ms:
            self.env.call_later(request.wait_until_ms - now_ms + 1, partial(self.look_again, request))
        elif request.result == OPEN:
            self.judge(request)

    cdef object give_up(self, Request request):
        return outcome.timed_out(self.roster, weakest_part(request), True)

    # -- who has something --------------------------------------------------------------------

    def everyone(self):
        """Return the Plan of a sweep, which is outdated when any partition changes."""
        me = self.roster.me
        here = self.roster.members[me].dc
        cdef Plan everyone = Plan(EVERYONE, (me,), (), (here,), me, here)
        everyone.since = self.roster.since
        return everyone

    def missing(self, answers):
        return ", ".join([self.roster.name_of(member) for member in answers.members
                          if not self.roster.is_alive(member)])


cdef reconcile(Tally tally, answers, int me):
    """Tell the SweepTally what became of this node's share, and the Tally whether anybody is awaited."""
    if tally.acks & OWN:
        answers.take(me)
    elif tally.refused & OWN:
        answers.refuse(me)
    elif not tally.open & OWN:
        answers.lose(me)
    if not answers.open:
        tally.lose(OTHERS)


cdef weakest_part(Sweep request):
    """Return a failed sweep as outcome.py reads it: as a write to the replicas that have answered least."""
    answers = request.answers
    members, count = answers.weakest()
    cdef Tally tally = Tally(Need([(mask_of(range(len(members))), count)]))
    tally.open, tally.acks, tally.refused = [
        mask_of([position for position, member in enumerate(members) if mask >> member & 1])
        for mask in (answers.open, answers.acks, answers.refused)]
    return SimpleNamespace(
        plan=SimpleNamespace(replicas=members), tally=tally, level=request.level, text=request.text,
        timeout_ms=request.timeout_ms, may_take_effect=request.may_take_effect)
