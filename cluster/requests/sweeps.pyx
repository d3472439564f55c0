"""Deleting a database (FLUSHDB, FLUSHALL): everything in it that is older than now, wherever it is.

This is the way of spread databases and of the lower levels. Otherwise the leader of a whole database logs the
flush (storage/flush_records.pxd).

All who hold something are asked. It takes so many of them that each key has the replicas of its level there;
who misses it hears of it as of any other write. A Plan has no room for them all, so a SweepTally counts them.
The request's own Plan has only this node, and its Tally has one more position for all the others together.

A flush gets one stamp, before it deletes anything. So a first round *announces* it:

1. Each node *holds* the logged commands of the database, and tells its clock. A command with a later stamp
   than the flush would otherwise survive, with all that it was built on.
2. The partitions of members that do not answer are visited (resp_kv/routing/execute/flush_visits.py). Leaders
   that are elected later get the hold with their votes (sweep_holds.pyx). If all that takes long, both steps
   are repeated, since a hold ends by itself.
3. The flush is stamped above all these clocks, and so above all acknowledged writes. The nodes delete what is
   older, and are then released. Reads show that once the flush has ended (cluster/settling/settled.pyx).

A hold may end too soon all the same. A node then answers MISSED if one of its commands has a later stamp. At
a level that promises one order, the flush fails unless that node is known to lead nothing: commands may have
seen its stamp, and a second one would undo them. It also fails if it has outlasted its holds, and a member
that may lead has not answered. At the other levels it is repeated with a new stamp.
"""

from contextlib import suppress
from functools import partial
from types import SimpleNamespace

cimport cython
from cluster.bus.headers cimport AckHeader, take_header
from cluster.bus.results cimport NO_QUORUM, OPEN, SUCCESS, TIMED_OUT
from cluster.bus.wire cimport (
    ACKNOWLEDGE, ANNOUNCES, APPLIED, AWAITED, INSISTS, LAST_ROUND, MISSED, QUIET, STALE, SUPERSEDED, SWEEP,
    Frame, Header, complaint_in, make_frame, zero,
)
from cluster.errors import StoreError
from cluster.leases.grants cimport LEASE_MS
from cluster.placement.keys cimport WHOLE
from cluster.quorum.need cimport Need
from cluster.quorum.plan cimport EVERYONE, Plan
from cluster.quorum.tally cimport Tally
from cluster.requests.request cimport Sink
from cluster.requests.write cimport UNSENT, may_restamp
from cluster.settling.account cimport ALL_KEYS, Stamps
from cluster.settling.own_stamps cimport SUCCEEDED
from cluster.settling.settled cimport is_ordered
from cpython.bytes cimport PyBytes_AS_STRING
from libc.stdint cimport uint32_t

from cluster.branches import reached
from cluster.bus.wire import frame_of
from cluster.quorum import levels, outcome
from cluster.quorum.failure import refusal
from cluster.quorum.sweep_tally import SweepTally, mask_of, members_in
from cluster.timing import timers

cdef enum:
    OWN = 1                    # the positions of a sweep's Tally, as bits
    OTHERS = 2
    ANNOUNCEMENTS_MAX = 3

NOT_HELD = refusal("TIMEOUT the flush could not reach the leaders of all keys in time")
OUTLASTED = "TIMEOUT the flush took so long that commands may have kept some keys; it may still take effect"


@cython.no_gc
cdef class Sweep(StampedRequest):
    """In either state a time-out leaves its outcome unknown."""


cdef class Sweeps(Course):
    """`log` is the FlushLog, or None at a node that runs no commands. `is_down(member)` tells whether nobody
    hears of a member, so that it cannot be elected."""

    def __init__(self, Requests requests, Settled settled, Commits commits):
        self.settled, self.grantor, self.holds = settled, settled.grantor, SweepHolds(requests.roster)
        self.requests, self.roster, self.commits = requests, requests.roster, commits
        self.env, self.replica, self.clock = requests.env, settled.replica, requests.env.clock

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

    def hear_as_leader(self, int database, uint64_t actor, uint64_t announced_hlc, uint64_t hlc):
        """Take what a visit brings. Nothing is stored while its job runs."""
        if hlc == 0:
            self.holds.announce(database, actor, announced_hlc, self.clock.last)
        elif self.clock.believes(hlc):
            self.env.call_later(0, partial(self.sweep_as_leader, database, actor, announced_hlc, hlc))

    def sweep_as_leader(self, int database, uint64_t actor, uint64_t announced_hlc, uint64_t hlc):
        self.clock.follow(hlc)
        with suppress(StoreError):         # its leases end as those of any member that is silent
            self.replica.sweep(database, hlc, actor)
            self.holds.admit(database, hlc)
            self.holds.release(database, actor, announced_hlc, hlc)

    cdef int begin(self, Sweep request) except -1:
        if self.env.broken_invariant is not None:
            return self.requests.end_halted(request)
        answers = request.answers = SweepTally(
            [members for plan in self.roster.plans for members in plan.replica_sets()], request.level)
        if not answers.is_met_by(mask_of(filter(self.roster.is_alive, answers.members))):
            text = (f"NOQUORUM deleting a whole database needs write level {levels.text_of(request.level)} "
                    f"for every key, and {self.missing(answers)} cannot be reached")
            return self.finish(request, NO_QUORUM, (
                refusal(text) if request.exposure == UNSENT else f"{text}; it may still take effect"))
        if request.hlc == 0:
            request.state, request.wait_until_ms = ANNOUNCING, 0
            request.announced_hlc = request.announced_hlc or self.clock.tick()
            request.announced_ms, request.deposed = self.env.steady_ms(), []
            request.announcements += 1
        return self.send_round(request)

    cdef int begin_again(self, Request any_request) except -1:
        """Replicas know of others than this node did. It keeps its dot."""
        cdef Sweep request = <Sweep>any_request
        request.plan = self.everyone()
        return self.begin(request)

    cdef int stamp(self, Sweep request) except -1:
        self.requests.abandon_stamp(request)
        request.hlc, request.actor = self.clock.tick(), self.roster.actor
        request.place = self.requests.stamps.open(Stamps(request.hlc, request.hlc, ALL_KEYS))
        request.has_missed_command = False
        return 0

    cdef int send_round(self, Sweep request) except -1:
        cdef Header header
        cdef bytes frame
        cdef Tally tally = request.tally
        answers = request.answers
        tally.begin()
        answers.begin()
        name_sweep(&header, request, self.roster.actor)
        header.request, header.sent_hlc = request.id, header.hlc - 1       # (see Answers.receive_sweep)
        if request.state == ANNOUNCING:
            header.sent_hlc = self.clock.tick()
            request.hold_ms = self.holds.length_ms(request.announced_hlc, header.sent_hlc)
        header.since = request.plan.since
        header.flags = ANNOUNCES if request.state == ANNOUNCING else (
            AWAITED | LAST_ROUND | INSISTS * (request.state == INSISTING))
        frame = make_frame(SWEEP, &header, PyBytes_AS_STRING(request.key), 1, b"", 0)
        if request.state == ANNOUNCING:
            self.holds.announce(request.key[0], self.roster.actor, request.announced_hlc, header.sent_hlc)
            tally.take(OWN if self.roster.me in answers.members else 0)
        else:
            sweep_here(self, request)
        for member in answers.members:
            if member != self.roster.me and self.env.send(member, frame):
                tally.ask(OTHERS)
                answers.ask(member)
        if request.state != ANNOUNCING:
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
        elif frame.kind != ACKNOWLEDGE or ack.hlc != (request.hlc or request.announced_hlc):
            return 0
        elif status == APPLIED:
            answers.take(member)
        elif status in (SUPERSEDED, MISSED) and self.clock.believes(ack.newest_hlc):
            answers.take(member)               # it has swept what is older
            request.has_missed_command |= status == MISSED and not self.leads_nothing(request, member)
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
        if request.state == VISITING:
            return 0
        if request.answers.enough():
            if request.state == ANNOUNCING:
                return self.end_announcement(request)
            request.swept_ms = request.swept_ms or self.env.steady_ms()
            if not request.has_missed_command and self.waits_for_leases(request):
                return 0
            if self.is_ordered(request) and (request.has_missed_command or self.is_overdue(request)):
                return self.finish(request, TIMED_OUT, OUTLASTED)
            if not request.has_missed_command:
                return self.finish(request, SUCCESS, None)
            if not may_restamp(request):
                return self.finish(request, NO_QUORUM, outcome.overtaken_for_ever(request.rounds))
            reached("an announced flush is stamped again")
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

    def end_announcement(self, Sweep request):
        """Enough members have answered. Wait a moment for the others, and visit those that stay silent."""
        if request.answers.open and request.wait_until_ms == 0:
            self.look_again_in(request, self.env.timers.anywhere(timers.SWEEP_ANSWER))
        if request.answers.open and self.env.steady_ms() < request.wait_until_ms:
            return 0
        if not self.is_ordered(request):
            return self.sweep_once(request)
        silent = silent_members(request)
        if not silent:
            return self.sweep_while_held(request)
        reached("a flush visits leaders")
        request.state = VISITING
        self.requests.await_timeout(request)
        partitions = [plan.partition for plan in self.roster.plans if set(silent) & set(plan.replicas)]
        self.log.visit(partitions, flush_of(request, self.roster.actor),
                       partial(self.end_visits, request, request.announcements, partitions))
        return 0

    def end_visits(self, Sweep request, int announcements, list partitions, dict leaders):
        if request.result != OPEN or request.state != VISITING or request.announcements != announcements:
            return
        silent = silent_members(request)
        request.hidden_partitions = [partition for partition, leader in leaders.items() if leader in silent]
        if len(leaders) == len(partitions) and self.holds.go_with_votes:
            request.deposed = [member for member in silent if member not in leaders.values()]
        self.requests.await_timeout(request)
        self.sweep_while_held(request)

    def sweep_while_held(self, Sweep request):
        """Sweep while half of the holds' time is left, and otherwise announce the flush again."""
        if 2 * (self.env.steady_ms() - request.announced_ms) < request.hold_ms:
            return self.sweep_once(request)
        if request.announcements < ANNOUNCEMENTS_MAX:
            return self.requests.begin_again(request)
        if self.may_miss_leader(request):
            return self.finish(request, TIMED_OUT, NOT_HELD)
        return self.sweep_once(request)

    def is_ordered(self, Sweep request):
        return self.log is not None and request.key[0] < WHOLE and is_ordered(
            self.roster.plans[0], request.level)

    def is_overdue(self, Sweep request):
        """Return whether a leader that has not answered may have gone on before the keys were deleted."""
        return request.swept_ms >= request.announced_ms + request.hold_ms and self.may_miss_leader(request)

    def leads_nothing(self, Sweep request, int member):
        """Return whether the visits have deposed a member, and it would still be held if it had won again.
        None of its later stamps can then take effect."""
        return member in request.deposed and self.env.steady_ms() < request.announced_ms + request.hold_ms

    def may_miss_leader(self, Sweep request):
        return not all(map(self.is_down, silent_members(request)))

    def sweep_once(self, Sweep request):
        request.state, request.wait_until_ms = SWEEPING, 0
        self.clock.follow(request.newest_hlc)
        self.stamp(request)
        if request.hidden_partitions:
            self.log.visit(request.hidden_partitions, flush_of(request, self.roster.actor), lambda _: None)
        return self.send_round(request)

    cdef int finish(self, Sweep request, int result, failure) except -1:
        if request.announced_hlc:
            self.release(request)
        if result == SUCCESS and self.env.broken_invariant is None:
            for member in request.answers.members:
                self.requests.stamps.has_news[member] = True
            self.requests.end_stamp(request, SUCCEEDED)
        return self.requests.finish(request, result, failure)

    cdef int release(self, Sweep request) except -1:
        """Let the commands of the database go on everywhere."""
        cdef Header header
        name_sweep(&header, request, self.roster.actor)
        header.sent_hlc, header.flags = self.clock.last, QUIET
        frame = make_frame(SWEEP, &header, PyBytes_AS_STRING(request.key), 1, b"", 0)
        self.holds.release(request.key[0], header.actor, header.annotation, header.hlc)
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
        self.release(request)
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


cdef void name_sweep(Header* header, Sweep request, uint64_t actor) noexcept:
    zero(header)
    header.hlc, header.actor = request.hlc or request.announced_hlc, actor
    header.annotation = request.announced_hlc


cdef list silent_members(Sweep request):
    return members_in(request.answers.everywhere & ~request.answers.acks)


cdef tuple flush_of(Sweep request, uint64_t actor):
    return request.key[0], actor, request.announced_hlc, request.hlc


cdef int sweep_here(Sweeps sweeps, Sweep request) except -1:
    try:
        sweeps.replica.sweep(request.key[0], request.hlc, request.actor)
    except StoreError as error:
        request.text = str(error)
        return 0
    sweeps.holds.admit(request.key[0], request.hlc)
    if request.state == INSISTING:
        sweeps.grantor.give_anew()
        request.lease_left_ms = max(request.lease_left_ms, sweeps.grantor.left_ms())
    if sweeps.roster.me in request.answers.members:
        request.tally.ask(OWN)
        request.answers.ask(sweeps.roster.me)
        sweeps.commits.add(request)
    return 0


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
        plan=SimpleNamespace(replicas=members), tally=tally, client_level=request.level,
        text=request.text, timeout_ms=request.timeout_ms, may_take_effect=request.may_take_effect)
