"""Writing, at the node that coordinates: to all replicas at once; the client is told when its level is met.

This node's own share goes first, so that a clock that is behind shows before anything is sent; it counts when
the log has it (commits.pyx).

A write that meets something newer at so many replicas that its level cannot be met any more may be stamped
again (overtaking.pyx; on a model 1.02 rounds a SET with clocks half a second apart). A replica that answered
an earlier round is not counted in a later one: acknowledgements name the stamp.

A write that the holder of a read lease has taken is not stamped again. The holder had all that was
acknowledged by a majority, so whatever of that is newer came later; and clients may have read the write there
already. Other levels than QUORUM may have to pass the writes of a minority, too. There it is stamped again
while nothing has followed it at the holder, or if a replica reports such a write (leases/bypasses.pyx).

Sources: DeCandia et al., "Dynamo", 2007, section 4.5.
"""

from functools import partial

from cluster.bus.headers cimport WriteHeader, clear_header, take_header
from cluster.bus.results cimport FAILED, NO_QUORUM, OPEN, OVERTAKEN, SUCCESS
from cluster.bus.waits cimport FOR_DISK_READ, FOR_LOCK, begin_wait, end_wait
from cluster.bus.wire cimport (
    ACKNOWLEDGE, APPLIED, AWAITED, BESIDE, BUNDLE, DELEGATED, HINTED, MISSED, OUTCOME, PASSES_PINS,
    SOLE, STRICT, SUPERSEDED, TOMBSTONE, WRITE, Frame, Header, bundle_body, complaint_in, make_frame,
    BEFORE_SYNC, WORKING,
)
from cluster.centre_relay.fanout cimport ask_replicas
from cluster.errors import StoreError
from cluster.leases.bypasses cimport BYPASSED, Bypasses
from cluster.leases.coverage cimport AT_HOLDER, has_all
from cluster.leases.grants cimport VETO
from cluster.quorum.tally cimport Tally
from cluster.requests.charging cimport charge_silence
from cluster.requests.lease_waits cimport hold_ack, release_acks
from cluster.requests.request cimport Sink, database_in
from cluster.requests.write cimport (
    BLOCKED, DELEGATED_STAMP, FINAL, LOGGED_STAMP, MISSED_AT_REPLICA, NEWER_AT_REPLICAS, NEWER_HERE,
    PERHAPS_STORED, SENDERS_STAMP, STORING, TURNED_DOWN, UNSENT, is_one_blind, is_plain, is_stamped_elsewhere,
    may_restamp, restampable, yields)
from cluster.settling.account cimport Stamps, bit_of
from cluster.settling.own_stamps cimport SUCCEEDED, WEAKLY
from cluster.settling.settled cimport is_ordered
from cluster.storage.missed_writes cimport missed_in
from cluster.storage.replica cimport COLD, OLDER, STAGED, STAGED_LOOK_MS, TAKEN, UNSEEN
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State
from cluster.versions.version cimport Version
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t

from cluster.branches import reached
from cluster.bus.wire import BadFrame
from cluster.quorum import levels, outcome
from cluster.quorum.failure import Failure
from cluster.versions.state import DamagedState
from cluster.versions.writers import NODE_BITS

cdef uint64_t node_bits = NODE_BITS
cdef int QUORUM = levels.QUORUM, LOCAL_QUORUM = levels.LOCAL_QUORUM
cdef enum:
    SLOT_BYTES = 2         # of a stored key, at its beginning
    SILENCE_LOOK_MS = 50
    REFUSED_HERE = 5       # beside what Replica.apply answers: this node's own store takes no writes


cdef class Writes(Course):
    """`journal` keeps what lost against something newer."""

    def __init__(self, Requests requests, Replica replica, Leases leases, Commits commits):
        self.leases, self.waits, self.spares = leases, LeaseWaits(leases.grantor), Spares(leases.grantor)
        self.fallbacks, self.logged = Fallbacks(requests.roster, commits), LoggedWrites(requests)
        self.requests, self.roster, self.commits = requests, requests.roster, commits
        self.env, self.replica, self.clock = requests.env, replica, requests.env.clock

    cdef Write make(self, Plan plan, Sink sink, int level, uint32_t timeout_ms):
        cdef Write request = Write.__new__(Write)
        self.requests.add(request, self, plan, sink, level, timeout_ms)
        request.heard_until_ms = request.began_ms + self.requests.defaults.write_timeout_ms
        return request

    cdef Write write_changes(self, list changes, int level, uint32_t timeout_ms, Sink sink, uint8_t flags):
        """Several Versions at once, all of one partition: a replica takes all of them or none. Raises
        levels.BadLevel."""
        cdef Write request
        cdef Plan plan = self.roster.plan_of(PyBytes_AS_STRING((<Version>changes[0]).key))
        plan.need(level, True)
        request = self.make(plan, sink, level, timeout_ms)
        request.changes, request.flags = changes, flags
        request.key, request.hlc = (<Version>changes[0]).key, greatest_hlc(changes)
        request.actor = self.roster.actor
        if self.clock.agreed:
            open_stamps(self, request)
            self.coordinate(request)
        else:
            self.requests.finish(request, NO_QUORUM, outcome.NO_AGREED_TIME)
        return request

    def write_to(self, Plan plan, list versions, uint32_t timeout_ms, Sink sink, int level):
        """Give replicas versions that they missed, or one of them, which `plan` has alone. OVERTAKEN: of some
        they have something newer, and they took the others."""
        cdef Write request = self.make(plan, sink, level, timeout_ms)
        request.changes, request.key, request.flags = versions, versions[0].key, STRICT
        request.hlc = greatest_hlc(versions)
        request.actor, request.owner = versions[0].actor, SENDERS_STAMP
        self.coordinate(request)

    cdef int coordinate(self, Write request) except -1:
        """Raises levels.BadLevel."""
        self.begun += request.plan.partition >= 0          # and not a hint's
        self.take_charge(request)
        return self.begin(request)

    cdef int take_charge(self, Write request) except -1:
        request.enter(STORING, self.env)
        request.course, request.target = self, -1
        return 0

    cdef int begin(self, Write request) except -1:
        cdef Tally tally = request.tally
        if self.env.broken_invariant is not None:
            return self.requests.end_halted(request)
        tally.need = request.plan.need(request.level, True)
        request.sloppy = is_sloppy(self.roster, request)
        if not self.roster.reaches(request.plan, tally.need, request.level, request.sloppy):
            # The sender of a write may reach more, and after a command's read others may read next.
            if not is_stamped_elsewhere(request) and request.changes is None and (
                    self.requests.waits_for_company(request)):
                return 0
            # Forwarded before, and taken over since: somebody may have it.
            return self.requests.finish(request, NO_QUORUM, (
                outcome.no_quorum(self.roster, request, True) if request.exposure != UNSENT
                else outcome.refused_at_once(self.roster, request.plan, request.client_level, True)))
        if request.hlc == 0:
            self.stamp(request)
        return self.send_round(request)

    cdef int begin_again(self, Request any_request) except -1:
        """It keeps its dot, and its replicas may have it already."""
        cdef Write request = <Write>any_request
        cdef Plan former = request.plan
        cdef uint32_t taken = request.tally.acks | request.taken_by
        request.plan = self.roster.plan_of(PyBytes_AS_STRING(request.key))
        if request.changes is None and request.exposure != FINAL and request.tally.need.met(taken):
            reached("a stamp becomes final as its write begins again")
            request.expose(FINAL)
        request.taken_by = positions_in(request.plan, former, taken)
        if request.changes is None and request.taken_by:
            reached("a stored write begins again")
        request.text = None
        request.tally.begin()
        return self.begin(request)

    cdef int stamp(self, Write request) except -1:
        """A new dot, greater than all seen."""
        cdef Version change
        if request.hlc:
            self.requests.abandon_stamp(request)
            request.give_up_stamp()
        request.hlc = self.clock.tick()
        if request.changes is None:
            request.actor = self.roster.actor
            return open_stamps(self, request)
        request.changes = [change if change.actor & 1 or change.annotation
                           else change.stamped(request.hlc, self.roster.actor) for change in request.changes]
        return open_stamps(self, request)

    cdef int send_round(self, Write request) except -1:
        if not self.has_newest_plan(request) and not must_be_stored(request):
            return self.requests.begin_again(request)
        request.tally.begin()
        request.begin_attempt()
        request.beat, request.ask_again_ms = self.leases.holder.beat, 0
        if not request.is_counted and request.plan.partition >= 0:
            self.count(request, 1)
        return self.send_to_rest(request)

    cdef int count(self, Write request, int change) except -1:
        cdef Version version
        request.is_counted = change > 0
        if request.changes is None:
            return count_key(self, request.key, change)
        for version in request.changes:
            count_key(self, version.key, change)
        return 0

    cdef int stop_counting(self, Write request) except -1:
        return self.count(request, -1) if request.is_counted else 0

    cdef bint is_under_way(self, const char* key) except -1:
        """Whether a write of a stored key may still be on its way from here to a replica."""
        return self.under_way[place_of(key)] != 0

    cdef int succeed(self, Write request) except -1:
        """End a write that has met its level under its present stamp."""
        if request.place and self.env.broken_invariant is None:
            self.requests.end_stamp(request, SUCCEEDED if is_at_majority(self.roster, request) else WEAKLY)
        return self.requests.finish(request, SUCCESS, None)

    cdef bint has_newest_plan(self, Write request) except -1:
        """This node's own replica takes no write by an older one, as no other replica does: it may have been
        copied to a new one since."""
        cdef Plan plan = request.plan
        return plan.partition < 0 or plan.since == (<Plan>self.roster.plans[plan.partition]).since

    cdef int go_on_after(self, Write request, int first, const AckHeader* ack) except -1:
        """The first replica has taken a write that was the newest here, too (blind.pyx). It may have built
        on it already, so something newer anywhere is no reason to stamp again."""
        self.begun += 1
        self.take_charge(request)
        request.sloppy = is_sloppy(self.roster, request)
        if ack.flags & BEFORE_SYNC:        # its acknowledgement follows, and names whom it has to
            request.tally.ask(1 << first)
            request.tally.heard |= 1 << first
            request.taken_by |= 1 << first
            return self.send_to_rest(request)
        request.tally.take(1 << first)
        if ack.named:
            hold_ack(request, first, ack.named, ack.lease_left_ms)
        return self.send_to_rest(request)

    cdef int apply_chosen(self, Write request) except -1:
        """Apply a chosen entry of a commit log (commits/replication.pyx) here, and at the replicas that are
        not about to answer for it."""
        request.enter(STORING, self.env)
        request.beat = self.leases.holder.beat
        if not self.has_newest_plan(request):
            return self.requests.begin_again(request)
        return self.send_to_rest(request)

    cdef int send_to_rest(self, Write request) except -1:
        """To this node's replica, and to all others that have not got it."""
        cdef Plan plan = request.plan
        cdef Tally tally = request.tally
        cdef int answer
        cdef uint32_t spares = 0
        if plan.mine >= 0:
            answer = self.apply_mine(request)
            if answer == COLD:
                return 0
            if answer == UNSEEN or answer == STAGED or (answer == OLDER and self.has_precedence(request)):
                return self.follow_command(request, self.replica.newest_hlc)
            if answer == OLDER and is_forwarded_here(request):
                request.newest_hlc = self.replica.newest_hlc       # however far ahead: who stamps shall know
                return self.requests.finish(request, OVERTAKEN, None)
            if answer == REFUSED_HERE and must_be_stored(request) and request.exposure == UNSENT:
                return self.requests.finish(request, FAILED, Failure(request.text, True))
            if answer == TAKEN and request.exposure != FINAL and request.changes is None:
                request.is_at_holder = has_all(self.leases.holder, plan, request.key, request.hlc)
                if request.is_at_holder and request.level == QUORUM:
                    request.expose(FINAL)
            if answer == TAKEN and request.owner != LOGGED_STAMP:
                spares = self.spares.of_write(request, self.roster.living(plan) & ~tally.acks & ~tally.open)
        self.send_to(request, plan.everywhere & ~tally.acks & ~tally.open, spares)
        if request.sloppy and not tally.need.possible(tally.acks, tally.open):
            self.fallbacks.ask(request)
        return self.judge(request)

    cdef int send_to(self, Write request, uint32_t positions, uint32_t spares=0) except -1:
        """Send it to the other replicas among these that are alive. The frames for `spares` may wait."""
        cdef Plan plan = request.plan
        positions &= self.roster.living(plan) & ~(1 << plan.mine if plan.mine >= 0 else 0)
        if positions and request.owner == LOGGED_STAMP:
            positions = request.course.send_short(request, positions)
        cdef bytes frame = self.frame_of(request, 0) if positions else None
        if positions & ~spares:
            request.tally.ask(ask_replicas(self.roster, plan, positions & ~spares, frame, False))
        if positions & spares:
            request.tally.ask(ask_replicas(self.roster, plan, positions & spares, frame, True))
        return 0 if request.exposure == FINAL else request.note_sent(request.tally.open)

    # -- this node's own replica --------------------------------------------------------------

    cdef int apply_mine(self, Write request) except -1:
        cdef uint32_t bit = 1 << request.plan.mine
        cdef int answer
        try:
            answer = self.apply_changes(request)
            if answer == OLDER and (
                    request.was_newest or request.exposure == FINAL or request.owner == LOGGED_STAMP):
                answer = TAKEN
            while (answer == OLDER or (answer == STAGED and request.exposure == UNSENT)) and (
                    self.arbiter.meet(request, NEWER_HERE, self.replica.newest_hlc)):
                answer = self.apply_changes(request)
            if answer == COLD and request.state != BLOCKED:
                self.env.when_loaded(partial(self.go_on, request))
                begin_wait(&request.deadline.waits, self.env, FOR_DISK_READ)
        except (StoreError, DamagedState) as error:
            request.tally.refuse(bit)
            request.tally.lose_unsynced(bit)
            request.text = str(error)
            self.commits.refused(request)
            self.leases.holder.note_refusal(request.plan.partition)
            return REFUSED_HERE
        if request.level != QUORUM and request.plan.partition >= 0:
            note_own_write(self, request)
        if answer == STAGED and request.owner != SENDERS_STAMP:
            # Another replica may have the write. If the staged command fails, the next leader may read it.
            self.env.call_later(STAGED_LOOK_MS, partial(self.go_on, request))
            begin_wait(&request.deadline.waits, self.env, FOR_LOCK)
            answer = COLD
        if answer == COLD:
            request.enter(BLOCKED, self.env)
            request.was_blocked = True
        elif answer == TAKEN and request.flags & SOLE and self.replica.beside:
            request.tally.beside |= bit
            request.expose(PERHAPS_STORED)
        elif answer == TAKEN:
            request.expose(PERHAPS_STORED)
            request.taken_by |= bit
            request.tally.ask(bit)
            if self.roster.defaults.wait_for_sync and self.env.timers.slowest_ms:
                request.tally.heard |= bit
            self.waits.hold_own_ack(request, 0, 0)
            self.commits.add(request)
        elif answer == OLDER:
            self.meet_newer(request, bit, self.replica.newest_hlc)
            # It is merged if a causal version is there.
            request.expose(TURNED_DOWN if is_forwarded_here(request) else PERHAPS_STORED)
        return answer

    def go_on(self, Write request):
        """The blocks are there that it waited for, or a staged command may have been decided."""
        if request.state == BLOCKED:       # and was not given up meanwhile
            end_wait(&request.deadline.waits, self.env)
            request.enter(STORING, self.env)
            if request.result == OPEN:
                self.send_round(request)

    cdef int apply_changes(self, Write request) except -1:
        cdef Row row
        if request.changes is None:
            row.value = PyBytes_AS_STRING(request.value)
            row.value_bytes = <uint32_t>PyBytes_GET_SIZE(request.value)
            row.hlc, row.actor, row.tombstone = request.hlc, request.actor, request.tombstone
            row.expiry.word, row.annotation = request.deadline_ms, 0
        elif is_one_blind(request):
            (<Version>request.changes[0]).lend(&row)
        else:
            return self.replica.apply_all(request.changes)
        return self.replica.apply_awaited(PyBytes_AS_STRING(request.key),
                                          <uint32_t>PyBytes_GET_SIZE(request.key), &row,
                                          passes_pins(self, request))

    cdef bytes frame_of(self, Write request, uint8_t flags, uint32_t silent=0, uint32_t unheard=0):
        """`silent` and `unheard` go with INSISTS (bus/headers.pxd)."""
        cdef WriteHeader header
        cdef bytes body
        cdef Version change
        clear_header(&header)
        header.request, header.sent_hlc = request.id, self.clock.last
        header.hlc, header.actor, header.level = request.hlc, request.actor, request.level
        header.deadline_ms, header.since = request.deadline_ms, request.plan.since
        header.flags, header.silent = flags | (TOMBSTONE if request.tombstone else 0), <uint16_t>silent
        if request.changes is None:
            body = request.value
        elif is_one_blind(request):
            change = request.changes[0]
            body, header.deadline_ms = change.value, change.expiry.word
            header.actor, header.flags = change.actor, flags | (TOMBSTONE if change.tombstone else 0)
        else:
            body = bundle_body(request.changes)
            return make_frame(BUNDLE, <Header*>&header, request.key, SLOT_BYTES, body, len(body))
        header.flags |= AWAITED | PASSES_PINS * passes_pins(self, request)
        header.flags |= 0 if request.sloppy else STRICT
        header.unheard = unheard
        return make_frame(WRITE, <Header*>&header, request.key, len(request.key), body, len(body))

    # -- answers ------------------------------------------------------------------------------

    cdef int receive(self, Request any_request, int position, const Frame* frame) except -1:
        cdef Write request = <Write>any_request
        cdef Tally tally = request.tally
        cdef AckHeader ack
        take_header(&ack, frame)
        cdef int status = ack.status
        if frame.kind == OUTCOME:
            return self.receive_late(request, frame)
        cdef uint32_t bit = 1 << position
        if frame.kind != ACKNOWLEDGE or ack.hlc != request.hlc:
            return 0
        if ack.flags & HINTED:
            return self.fallbacks.receive(request, bit, status)
        if not tally.open & bit:
            return 0
        if status == WORKING:
            tally.heard |= bit
            return self.judge(request)
        if request.urgent:
            self.spares.note_answer(request)
        if status == MISSED and not is_plain(request):
            raise BadFrame("a command is said to have missed what is no plain write")
        if status == MISSED and was_seen_here(self, request, ack.actor):
            status = SUPERSEDED
        elif status == MISSED:
            tally.lose(bit)
            return self.follow_command(request, ack.newest_hlc)
        if ack.named:
            hold_ack(request, position, ack.named, ack.lease_left_ms)
        if ack.flags & AT_HOLDER and request.level == QUORUM and request.changes is None:
            make_final(request)
        if (request.taken_by & bit or request.owner == LOGGED_STAMP) and status in (SUPERSEDED, BESIDE):
            status, request.beat = APPLIED, 0      # something newer has come since, so there is no mark
        elif status == SUPERSEDED and (request.exposure == FINAL or is_followed(self, request, &ack)):
            status, request.beat = APPLIED, 0      # no mark: that replica has something that this one lacks
        if status == APPLIED or (status == BESIDE and not request.flags & SOLE):
            tally.take(bit)
        elif status == BESIDE:
            tally.lose(bit)
            tally.beside |= bit
            self.leases.holder.doubt(request.changes)
        elif status == SUPERSEDED:
            tally.lose(bit)
            self.meet_newer(request, bit, ack.newest_hlc)
        else:
            tally.refuse(bit)
            if request.rounds == 0:        # otherwise this node's replica may have merged an earlier stamp
                request.note_refused(bit)
            request.text = complaint_in(frame)
        return self.judge(request)

    cdef int receive_late(self, Write request, const Frame* frame) except -1:
        """A write that was taken over had gone well where it was forwarded to."""
        if frame.header.hlc != request.hlc or frame.header.status != SUCCESS:
            return 0
        return self.requests.finish(request, SUCCESS, None) if frame.header.flags & DELEGATED else (
            self.succeed(request))

    cdef int meet_newer(self, Write request, uint32_t bit, uint64_t newest_hlc) except -1:
        """A replica has something newer. If that is from a clock that is too far ahead, stamping past
        it would drag this clock along: then it is a refusal."""
        if not self.clock.believes(newest_hlc):
            request.tally.refuse(bit)
            request.text = self.clock.doubt(newest_hlc)
            return 0
        request.tally.older |= bit
        if only_annotates(request):
            request.tally.take(bit)        # what was annotated is replaced
        request.newest_hlc = max(request.newest_hlc, newest_hlc)
        return 0

    cdef bint has_precedence(self, Write request) except -1:
        """Return whether a delegated write may be stamped past another blind write."""
        return (request.owner == DELEGATED_STAMP and not yields(request) and self.clock.believes(
            self.replica.newest_hlc) and has_all(self.leases.holder, request.plan, request.key, 0))

    cdef bint is_replaced_here(self, Write request) except -1:
        """Return whether something may have followed a write that this node took as the lease holder."""
        if not request.is_at_holder:
            return False
        cdef State state = self.replica.known(request.key)
        return state is None or max(
            state.seen.greatest().hlc, self.replica.staged_hlc(request.key)) > request.hlc

    cdef int follow_command(self, Write request, uint64_t newest_hlc) except -1:
        """A logged command has overtaken a write without having seen it."""
        if request.result != OPEN:
            return self.judge(request)
        self.arbiter.meet(request, MISSED_AT_REPLICA, newest_hlc)
        return 0

    cdef int judge(self, Request any_request) except -1:
        """After any answer: done, hopeless, once more, or wait."""
        cdef Write request = <Write>any_request
        cdef Tally tally = request.tally
        if request.result != OPEN:
            return self.requests.forget(request) if tally.over() and request.state != BLOCKED else 0
        if request.state == BLOCKED:       # the first replica of a pair has answered; `go_on` asks the rest
            reached("a blocked write is acknowledged")
            return 0
        if tally.bound:
            release_acks(request)
        if tally.enough() and not (tally.bound and is_vetoed(request)):
            if request.changes is None:
                self.leases.holder.mark(request.plan, request.key, tally.acks, request.beat)
            if tally.older and request.changes is None:
                self.journal.note(request.key, request.hlc, request.actor, request.tombstone, request.value)
            return self.succeed(request)
        if tally.older and tally.open and not tally.need.met(tally.acks):
            pass_over_silent(self, request)
        if tally.hopeful():
            return self.waits.await_lease_end(request) if tally.bound else 0
        if tally.fenced:
            return self.requests.outrun(request)
        if tally.older and self.arbiter.meet(request, NEWER_AT_REPLICAS, request.newest_hlc):
            return 0
        if tally.beside:
            return self.requests.finish(request, NO_QUORUM, outcome.not_alone(request))
        return self.requests.finish(request, NO_QUORUM, outcome.no_quorum(self.roster, request, True))

    def judge_again(self, Write request):
        if request.result == OPEN and request.state == STORING and request.course is self and (
                request.tally.older):
            charge_silence(self.roster, request)
            self.judge(request)

    cdef object give_up(self, Request request):
        return outcome.timed_out(self.roster, request, True)

    cdef int ended(self, Request any_request) except -1:
        """Keep it for each replica that has not got it, if anybody has."""
        cdef Write request = <Write>any_request
        cdef uint32_t missed
        self.stop_counting(request)
        if request.plan.partition < 0 or not request.tally.acks | request.tally.beside:
            return 0
        missed = request.tally.missing(request.plan.everywhere)
        if missed or request.tally.hinted:
            self.leases.gaps.note(request.plan.partition)
        return self.fallbacks.keep_for(request, missed) if missed else 0


cdef int make_final(Write request) except -1:
    """The lease holder has taken the write, so whatever other replicas have instead has followed it. That
    also holds for those that were heard first."""
    cdef Tally tally = request.tally
    if tally.older:
        if request.state != STORING:
            return 0
        reached("the holder takes a write that others have turned down")
        tally.take(tally.older)
        tally.older = request.beat = 0
    request.expose(FINAL)
    return 0


cdef inline bint is_sloppy(Roster roster, Write request) except -1:
    return roster.is_sloppy(request.plan, database_in(request), request.level, request.flags)


cdef inline bint passes_pins(Writes writes, Write request) noexcept:
    """Return whether a write has no way into the commit log, or no time to wait there for a pin. The log
    would repeat a forwarded one that the lease holder has shown, since its sender does not know that.
    A tie ends with its entry, so a short time-out is no reason to pass one."""
    return (request.changes is not None or request.avoids_log or request.owner == DELEGATED_STAMP
            or (request.is_at_holder and request.owner == SENDERS_STAMP)
            or not may_restamp(request) or not is_of_one_majority(request)
            or (writes.requests.defaults.is_short(request.timeout_ms)
                and request.key not in writes.replica.tied))


cdef inline bint is_of_one_majority(Write request) noexcept:
    return request.level == QUORUM or request.level == request.plan.count // 2 + 1 or (
        request.level == LOCAL_QUORUM and request.plan.near == request.plan.everywhere)


cdef inline bint is_forwarded_here(Write request) noexcept:
    return is_stamped_elsewhere(request) and request.changes is None


cdef inline int count_key(Writes writes, const char* key, int change) except -1:
    cdef int place = place_of(key)
    writes.under_way[place] += change
    if writes.under_way[place] < 0:
        writes.env.halt("more writes of a key have ended than were under way")
    return 0


cdef int note_own_write(Writes writes, Write request) except -1:
    cdef Bypasses bypasses = writes.leases.bypasses
    if request.changes is not None:
        return bypasses.note_versions(request.changes, request.level, writes.roster.me)
    return bypasses.note_write(request.key, request.hlc, request.actor, request.level, writes.roster.me)


cdef bint is_followed(Writes writes, Write request, const AckHeader* ack) except -1:
    """Return whether a write is replaced at this lease holder, and nothing newer at the replica that has
    turned it down was acknowledged before it began."""
    if not writes.is_replaced_here(request):
        return False
    if ack.flags & BYPASSED:
        reached("a write may have bypassed the lease holder")
        return False
    return True


cdef int open_stamps(Writes writes, Write request) except -1:
    """Enter the stamps that this node has given to the blind versions of a write into its account."""
    cdef Stamps stamps = Stamps(request.hlc, request.hlc, bit_of(request.key))
    cdef Version change
    if request.changes is not None:
        stamps = Stamps(request.hlc + 1, request.hlc, 0)
        for change in request.changes:
            if change.actor == writes.roster.actor and not change.annotation:
                stamps.first_hlc = min(stamps.first_hlc, change.hlc)
                stamps.keys |= bit_of(change.key)
    if stamps.keys:
        request.place = writes.requests.stamps.open(stamps)
    return 0


cdef inline bint is_at_majority(Roster roster, Write request) except -1:
    """Return whether a write that has succeeded has a majority of all replicas. Another coordinator does not
    say whether it has counted fallbacks, so that is assumed while this node would."""
    if request.level != QUORUM and not is_ordered(request.plan, request.level):
        return False
    if request.target < 0 and not request.was_forwarded:
        return request.tally.need.met(request.tally.acks)
    return request.tally.need.possible(0, roster.living(request.plan))


cdef int pass_over_silent(Writes writes, Write request) except -1:
    """Stop waiting for silent replicas if the others, which have something newer, suffice for a new round."""
    cdef Tally tally = request.tally
    cdef uint32_t silent
    if not (is_stamped_elsewhere(request) or (restampable(request) and may_restamp(request))):
        return 0
    writes.roster.asked_last(request.plan, &silent)
    if tally.need.met((tally.acks | tally.older | tally.open) & ~silent):
        tally.lose(silent)
    if tally.hopeful():
        writes.env.call_later(SILENCE_LOOK_MS, partial(writes.judge_again, request))
    return 0


cdef uint32_t positions_in(Plan plan, Plan former, uint32_t positions) except? 0:
    """Return the positions in `plan` of some replicas of `former`, or none if the replicas have changed."""
    cdef uint32_t found = 0
    cdef int i
    if plan.has_replicas_of(former):
        for i in range(former.count):
            found |= (positions >> i & 1) << plan.position(former.members[i])
    return found


cdef bint is_vetoed(Write request) noexcept:
    """Return whether a former leader holds the write back until its own last entries are decided."""
    cdef int i
    for i in range(request.plan.count):
        if request.tally.bound >> i & 1 and request.named[i] == VETO:
            return True
    return False


cdef bint was_seen_here(Writes writes, Write request, uint64_t actor) except -1:
    """Return whether the command of this actor only seems to have missed a write, since it ran at this node,
    which had the write as the lease holder. It may have left one that a former leader has missed, though."""
    if not request.is_at_holder or (actor ^ writes.roster.actor) & node_bits:
        return False
    cdef Sibling missed = missed_in(writes.replica.known(request.key))
    return missed is None or missed.hlc != request.hlc


cdef uint64_t greatest_hlc(list versions) except? 0:
    cdef Version version
    cdef uint64_t hlc = 0
    for version in versions:
        hlc = max(hlc, version.hlc)
    return hlc


cdef bint only_annotates(Write request):
    """EXPIRE or PERSIST of plain versions. Where one has been replaced meanwhile there is nothing left to
    annotate: it is as if the annotation had come first."""
    if request.changes is None or is_stamped_elsewhere(request):
        return False
    cdef Version change
    for change in request.changes:
        if change.actor & 1 or not change.annotation:
            return False
    return True


cdef inline bint must_be_stored(Write request) noexcept:
    """Whether this node may not ship it without having it: its next causal version covers all its earlier
    ones. A blind write covers nothing of its actor's, and a leader reads from a majority. One that has left
    was stored here in an earlier round."""
    return request.changes is not None and not restampable(request) and request.owner != LOGGED_STAMP
