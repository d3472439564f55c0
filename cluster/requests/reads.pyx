"""Reading: as many replicas as the level needs, this node first, then those of its data centre, then the
nearest others, by whichever node was asked.

What differs is merged, and whoever lacks the merge is sent it (read repair); nobody waits for that. A
read that takes unusually long asks one replica more (Cassandra's speculative retry); replicas that owe
answers for long are asked last (silence.pyx).

Where others stand in for replicas that are down, each replica that lives is heard all the same: one of these
has whatever was acknowledged, while a stand-in may have become one only since.

A version from the future was stamped by a clock that was wrong: it would win over all that is written until
its time has come. A replica that shows one counts as none, unless nobody else can answer.

Sources: DeCandia et al., "Dynamo", 2007, section 4.5.
"""

from functools import partial

cimport cython
from cluster.bus.results cimport NO_QUORUM, OPEN, SUCCESS
from cluster.bus.roster cimport has_local_log
from cluster.bus.wire cimport (
    HINTED, INTENT, NOTHING, READ, REFUSED, SAME, SOLE, UNLED, VERSION, VOUCHED, Frame, Header, complaint_in,
    make_frame, row_in, version_frame, zero,
)
from cluster.errors import StoreError
from cluster.quorum.need cimport Need
from cluster.quorum.plan cimport readable
from cluster.quorum.tally cimport Tally
from cluster.requests.charging cimport charge_silence
from cluster.requests.known_values cimport offer_value, take_offered
from cluster.requests.request cimport database_in
from cluster.settling.settled cimport needs_settling
from cluster.storage.replica cimport COLD, TAKEN, handed_over
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.expiry cimport checked_deadline, has_expiry, has_passed, lane_in, same_expiry
from cluster.versions.marker cimport lacks_live_value
from cluster.versions.purging cimport is_outlived
from cluster.versions.row cimport is_held, newest_in
from cluster.versions.sibling cimport annotated_later
from cluster.versions.version cimport Version, version_from
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

from cluster.placement.keys import hint_key
from cluster.quorum import levels, outcome
from cluster.storage.replica import Unapplied
from cluster.versions.state import DamagedState, from_record, merge, to_record

cdef int SERIAL = levels.SERIAL
cdef enum:
    HELD_BYTES_MIN = 64 << 10


@cython.no_gc
cdef class Read(Request):
    """In either state a time-out ends it with an error, unless its level is met already."""

    @property
    def deadline_ms(self):
        return checked_deadline(self.expiry)

    @property
    def lane(self):
        return lane_in(self.expiry)

    @property
    def expiry_word(self):
        return self.expiry.word

    @property
    def not_begun(self):
        """Whether it ended before anybody was asked, since too few replicas live."""
        return self.result == NO_QUORUM and not self.asked | self.tally.refused

    cdef bint is_blocked(self) noexcept:
        return self.plan.mine >= 0 and self.loading >> self.plan.mine & 1

    cdef int unblock(self, Environment env) except -1:
        self.loading = 0
        return 0

    cdef Py_ssize_t value_bytes(self) except -1:
        return 0 if self.value is None else len(self.value)


cdef class WritersOwnSink(Sink):
    """Takes a read that is a step of a write, and so cannot wait for that write to end."""


cdef class Reads(Course):
    def __init__(self, Requests requests, Holder holder, Settled settled):
        self.holder, self.settled, self.held = holder, settled, {}
        self.requests, self.roster, self.env = requests, requests.roster, requests.env
        self.replica, self.clock = holder.replica, requests.env.clock

    cdef int read(self, bytes key, int level, uint32_t timeout_ms, Sink sink, uint8_t flags) except -1:
        """The merge of what a level's replicas have of a stored key. Raises levels.BadLevel."""
        cdef Plan plan = self.roster.plan_of(PyBytes_AS_STRING(key))
        cdef Need need = plan.need(level, False)
        cdef Read request = Read.__new__(Read)
        self.begun += 1
        self.requests.add(request, self, plan, sink, level, timeout_ms)
        request.key, request.tally.need, request.flags = key, need, flags
        request.sloppy = self.roster.is_sloppy(plan, database_in(request), level, flags)
        return self.begin(request)

    cdef int look(self, const char* key, uint32_t size, int level, uint64_t steady_ms, Row* row,
                  bint shows_any=False) except -1:
        """What this node has of a stored key, FOUND or ABSENT, where that is all that was acknowledged and is
        at hand, not held, and settled unless it `shows_any`; else PENDING. `steady_ms`: now. Raises
        levels.BadLevel."""
        cdef Plan plan
        cdef Need need
        cdef int found
        self.is_cold = False
        if self.replica.refilling_count or self.env.broken_invariant is not None:
            return PENDING
        plan = self.roster.plan_of(key)
        if not 0 <= plan.mine < plan.readable:
            return PENDING
        if level != 1:
            need = plan.need(level, False)
            if not is_enough_alone(plan, need) and not (
                    need.leased and self.holder.covers(plan, key, size, steady_ms)):
                return PENDING
            if level == SERIAL and not self.settled.is_log_quiet(plan, key[:size]):
                return PENDING
        try:
            found = self.replica.read(key, size, row)
        except StoreError:                 # the other replicas are asked
            return PENDING
        self.is_cold = found == PENDING
        if found == FOUND and (is_held(row) or not self.clock.believes(newest_in(row))):
            return PENDING
        if found != FOUND or level == 1 or shows_any or not needs_settling(key):
            return found
        return FOUND if self.settled.allows(plan, level, key, size, row) else PENDING

    cdef State alone(self, bytes key, int level, bint building):
        """What this node has of a stored key, where that is all that was acknowledged and is at hand; else
        None.

        `building`: for a command that writes what follows from it, without a log. Replicas refuse that where
        they have a version that it has not seen, be it one that nobody was told of. One of three may; with
        another one down it may not, so then a quorum is asked, as it is for the next command of that key."""
        cdef Plan plan = self.roster.plan_of(PyBytes_AS_STRING(key))
        try:
            if is_enough_alone(plan, plan.need(level, False)) and self.env.broken_invariant is None:
                return known_here(self, plan, key, level, building)
            if not plan.need(level, False).leased:
                return None
        except levels.BadLevel:
            return None                        # whoever asks the others is told
        if not 0 <= plan.mine < plan.readable or (
                building and self.roster.living(plan) != plan.everywhere) or not self.holder.covers(
                    plan, PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), self.env.steady_ms()):
            return None
        if building and self.holder.doubted and key in self.holder.doubted:
            self.holder.doubted.discard(key)
            return None
        return known_here(self, plan, key, level, building)

    cdef int begin(self, Read request) except -1:
        cdef Need need = request.tally.need
        if self.env.broken_invariant is not None:
            return self.requests.end_halted(request)
        request.beat, request.asked_ms = self.holder.beat, self.clock.now_ms
        request.renewed_until_ms = max(request.renewed_until_ms, self.settled.renewed_until_ms(request.plan))
        if need.leased and request.level != 1 and not request.flags & (SOLE | SHOWS_ANY) and (
                self.is_covered(request)):
            request.state, request.tally.need = UNDER_LEASE, request.plan.need(1, False)
            self.ask(request, 1 << request.plan.mine)
            return self.judge(request)
        if not self.roster.reaches(request.plan, need, request.level, request.sloppy):
            if self.requests.waits_for_company(request):
                return 0
            return self.requests.finish(request, NO_QUORUM, outcome.refused_at_once(
                self.roster, request.plan, request.level, False))
        if request.plan.count > request.plan.readable and self.waits_for_newcomers(request):
            return 0
        self.ask_enough(request)
        return self.judge(request)

    def waits_for_newcomers(self, Read request):
        """Delay a read for a moment while writes need new replicas that this node has not met yet. The write
        that follows the read in a command such as INCR cannot wait, and would be refused."""
        cdef Plan plan = request.plan
        return (self.roster.living(plan) != self.roster.expected(plan)
                and not self.roster.can_meet(plan, request.level, True, database_in(request), request.flags)
                and self.requests.waits_for_company(request))

    def read_at(self, int member, bytes key, uint32_t timeout_ms, Sink sink):
        """What one replica has of a stored key, whatever the others have."""
        cdef Plan plan = self.roster.plan_of(PyBytes_AS_STRING(key))
        cdef Plan alone = Plan(plan.partition, (member,), (), (self.roster.dcs[member],), self.roster.me,
                               plan.here)
        cdef Read request = Read.__new__(Read)
        self.requests.add(request, self, alone, sink, 1, timeout_ms)
        request.key, request.tally.need, request.flags = key, alone.need(1, False), SHOWS_ANY
        if not self.roster.alive[member]:
            self.requests.finish(request, NO_QUORUM, "it cannot be reached")
            return
        self.ask_enough(request)
        self.judge(request)

    cdef bint is_covered(self, Read request) except -1:
        """Whether this node's own replica has all that was acknowledged."""
        return self.holder.covers(request.plan, PyBytes_AS_STRING(request.key), PyBytes_GET_SIZE(request.key),
                                  self.env.steady_ms())

    cdef int ask_others(self, Read request) except -1:
        """It could not be answered alone."""
        request.state, request.tally.need = ASKING, request.plan.need(request.level, False)
        return self.ask_enough(request)

    # -- whom to ask --------------------------------------------------------------------------

    cdef int ask_enough(self, Read request) except -1:
        """Ask so many replicas that the level can be met by them; this node first, the nearest next."""
        cdef Plan plan = request.plan
        cdef Need need = request.tally.need
        cdef uint32_t free = self.roster.living(plan) & readable(plan) & ~request.asked, silent
        cdef uint32_t last = self.roster.asked_last(plan, &silent)
        cdef uint32_t hopeful = request.tally.acks | request.tally.open, chosen = 0
        if need.met(hopeful):
            return 0
        if 0 <= plan.mine < plan.readable and not request.asked & (1 << plan.mine):
            chosen |= 1 << plan.mine
        chosen |= choose(self.roster, plan, need, hopeful | chosen, free & ~last)
        if last & free:
            chosen |= choose(self.roster, plan, need, hopeful | chosen, free & last)
            if not chosen & ~plan.near:
                silent &= plan.near
            chosen |= self.worth_a_try(plan, free & silent & ~chosen)
        self.ask(request, chosen)
        if (request.result == OPEN and request.sloppy
                and not need.possible(request.tally.acks, request.tally.open)):
            self.ask_stand_ins(request)
        return 0

    cdef uint32_t worth_a_try(self, Plan plan, uint32_t silent) except? 0:
        """Silent replicas that are asked besides, to find out whether they answer again."""
        cdef uint32_t mask = 0
        cdef int i
        for i in range(plan.count):
            if silent & (1 << i) and self.roster.silence.is_due(plan.members[i], self.env.monotonic_ms):
                mask |= 1 << i
        return mask

    cdef int ask_stand_ins(self, Read request) except -1:
        """Too few replicas live: what do those know that keep their hints?"""
        cdef Header header
        cdef bytes frame
        cdef uint32_t bit
        for position, member in self.roster.stand_ins(request.plan, request.level).items():
            bit = 1 << position
            if request.asked & bit or position >= request.plan.readable:
                continue
            request.asked |= bit
            request.stood_in |= bit
            target = request.plan.replicas[position]
            if member == self.roster.me:
                self.read_hint(request, position, target)
                continue
            zero(&header)
            header.request, header.sent_hlc = request.id, self.clock.last
            header.member, header.flags, header.since = target, HINTED, request.plan.since
            frame = make_frame(READ, &header, PyBytes_AS_STRING(request.key),
                               PyBytes_GET_SIZE(request.key), b"", 0)
            if self.env.send(member, frame):
                request.tally.ask(bit)
        return 0

    cdef int read_hint(self, Read request, int position, int target) except -1:
        """What this node keeps for a replica that is down counts as that replica's answer."""
        cdef Row row
        cdef bytes key = hint_key(target, request.key)
        cdef int answer
        try:
            answer = self.replica.read(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row)
            if answer == PENDING:
                self.wait_for_disk(request)
        except StoreError as error:
            request.tally.refuse(1 << position)
            request.text = str(error)
            return 0
        if answer == PENDING:
            request.tally.ask(1 << position)
            request.loading |= 1 << position
            return 0
        return self.take_version(request, position, answer == FOUND and not handed_over(&row), &row)

    cdef int ask(self, Read request, uint32_t positions) except -1:
        cdef Header header
        cdef Plan plan = request.plan
        cdef bytes frame = None
        cdef uint32_t bit
        cdef int i
        request.asked |= positions
        if plan.mine >= 0 and positions >> plan.mine & 1:
            self.read_mine(request)
        for i in range(plan.count):
            bit = 1 << i
            if not positions & bit or i == plan.mine:
                continue
            if frame is None:
                zero(&header)
                header.request, header.sent_hlc = request.id, self.clock.last
                if positions & ~plan.near and request.flags & INTENT:
                    offer_value(request, &header)
                header.since = plan.since
                header.flags = request.flags & INTENT if self.holder.wanted else 0
                if header.flags & INTENT and not has_local_log(plan, request.level):
                    header.timeout_ms = self.holder.held[plan.partition].length_ms
                frame = make_frame(READ, &header, PyBytes_AS_STRING(request.key),
                                   PyBytes_GET_SIZE(request.key), b"", 0)
            if self.env.send(plan.members[i], frame):
                self.roster.silence.asked(plan.members[i], self.env.monotonic_ms)
                request.tally.ask(bit)
        if request.tally.open and request.result == OPEN and self.others(request):
            self.requests.await_hedge(request)
        return 0

    cdef int read_mine(self, Read request) except -1:
        cdef Row row
        cdef int answer
        cdef uint32_t bit = 1 << request.plan.mine
        try:
            answer = self.replica.read(PyBytes_AS_STRING(request.key),
                                       <uint32_t>PyBytes_GET_SIZE(request.key), &row)
            if answer == PENDING:
                self.wait_for_disk(request)
        except StoreError as error:
            if type(error) is not Unapplied or not self.replica.await_entries(partial(self.go_on, request)):
                request.tally.refuse(bit)
                request.text = str(error)
                return 0
            answer = PENDING
        if answer == PENDING:
            request.loading |= bit
            request.tally.ask(bit)
            return 0
        return self.take_version(request, request.plan.mine, answer == FOUND, &row)

    cdef int wait_for_disk(self, Read request) except -1:
        """`go_on` once the blocks are there that it needs. Raises StoreError: too many wait."""
        if not request.loading:
            self.env.when_loaded(partial(self.go_on, request))
        return 0

    def go_on(self, Read request):
        cdef bint is_blocked = request.is_blocked()
        cdef uint32_t loading = request.loading
        cdef int i
        if not loading:
            return             # given up meanwhile
        charge_silence(self.roster, request)
        request.loading = 0
        if is_blocked:
            request.tally.lose(1 << request.plan.mine)
            if request.state == UNDER_LEASE and not self.is_covered(request):
                self.ask_others(request)
            self.read_mine(request)
        for i in range(request.plan.count):
            if loading & (1 << i) and i != request.plan.mine:
                self.read_hint(request, i, request.plan.members[i])
        self.judge(request)

    # -- what they have -----------------------------------------------------------------------

    cdef int receive(self, Request any_request, int position, const Frame* frame) except -1:
        cdef Read request = <Read>any_request
        cdef Row row
        if frame.kind != VERSION or not request.tally.open & (1 << position):
            return 0
        if frame.header.status == REFUSED:
            request.tally.refuse(1 << position)
            if not frame.header.flags & HINTED:
                self.roster.silence.refused(request.plan.members[position], self.env.monotonic_ms)
                request.text = complaint_in(frame)
        else:
            row_in(frame, &row)
            if frame.header.status == SAME:
                take_offered(request, &row)
            request.vouching |= <uint32_t>(frame.header.flags & VOUCHED != 0) << position
            request.unled |= <uint32_t>(frame.header.flags & UNLED != 0) << position
            self.take_version(request, position, frame.header.status != NOTHING, &row)
        return self.judge(request)

    cdef int take_version(self, Read request, int position, bint found, const Row* row) except -1:
        """One replica's answer into the merge so far, if it can be believed."""
        if found and self.clock.agreed and not self.clock.believes(newest_in(row)):
            return self.set_aside(request, position, row)
        return self.merge_answer(request, position, found, row)

    cdef int set_aside(self, Read request, int position, const Row* row) except -1:
        request.tally.refuse(1 << position)
        request.text = self.clock.doubt(newest_in(row))
        if request.doubtful is None:
            request.doubtful = []
        request.doubtful.append((position, version_from(request.key, row)))
        return 0

    cdef int take_doubtful(self, Read request) except -1:
        """Nobody else answers: what was set aside is all there is."""
        cdef Row row
        cdef Version version
        doubtful, request.doubtful = request.doubtful, None
        for position, version in doubtful:
            version.lend(&row)
            request.tally.refused &= ~(<uint32_t>1 << <int>position)
            self.merge_answer(request, position, True, &row)
        return 0

    cdef int merge_answer(self, Read request, int position, bint found, const Row* row) except -1:
        cdef uint32_t bit = 1 << position
        cdef bint first = request.tally.acks == 0
        self.take_back(request)
        request.tally.take(bit)
        if first:
            if found:
                keep(request, row)
            request.equal = bit
        elif found != request.found:
            if found:
                keep(request, row)
                request.stale |= request.equal
                request.equal = bit
            else:
                request.stale |= bit
        elif not found or same(request, row, self.clock.now_ms):
            request.equal |= bit
        elif row.actor & 1 or request.actor & 1:
            self.merge_version(request, bit, version_from(request.key, row))
        elif later(row, request):
            keep(request, row)
            request.stale |= request.equal
            request.equal = bit
        else:
            request.stale |= bit
        return 0

    def merge_version(self, Read request, uint32_t bit, Version version):
        """Two versions of which one at least is a causal state."""
        cdef bytes value
        cdef Row kept, given
        cdef uint64_t verified_hlc = self.replica.verified[request.plan.partition]
        cdef Version known = Version(request.key, request.hlc, request.actor, request.expiry.word,
                                     request.annotation, request.tombstone, request.value)
        known.lend(&kept)
        version.lend(&given)
        mine, theirs = from_record(*known.fields), from_record(*version.fields)
        if request.plan.mine < 0 or self.replica.refilling[request.plan.partition]:
            verified_hlc = max(kept.hlc, given.hlc)        # it has no proof, so any line is possible
        if is_outlived(&kept, given.hlc, verified_hlc):
            merged = theirs
        else:
            merged = mine if is_outlived(&given, kept.hlc, verified_hlc) else merge(mine, theirs)
        cdef bint is_theirs = has_all(theirs, merged, self.clock.now_ms)
        if has_all(mine, merged, self.clock.now_ms):
            if is_theirs:
                request.equal |= bit
            else:
                request.stale |= bit
            return
        request.stale |= request.equal
        request.equal = bit if is_theirs else 0
        if not is_theirs:
            request.stale |= bit
        hlc, actor, deadline_ms, tombstone, value = to_record(merged)
        request.hlc, request.actor, request.expiry.word = hlc, actor, deadline_ms
        request.tombstone, request.value = tombstone, value
        request.annotation = 0 if actor & 1 else merged.siblings[0].annotation

    # -- what becomes of it -------------------------------------------------------------------

    cdef int judge(self, Request any_request) except -1:
        """A long value is held by the environment for as long as more answers may come."""
        cdef Read request = <Read>any_request
        self.decide(request)
        if request.value is not None and PyBytes_GET_SIZE(request.value) > HELD_BYTES_MIN and (
                self.requests.find(request.id) is request):
            self.held[request.id], request.value = self.env.hold(request.value), None
        return 0

    cdef int take_back(self, Read request) except -1:
        if self.held and request.id in self.held:
            request.value = bytes(self.held.pop(request.id))
        return 0

    cdef int ended(self, Request request) except -1:
        if self.held:
            self.held.pop(request.id, None)
        return 0

    cdef int decide(self, Read request) except -1:
        cdef Tally tally = request.tally
        if request.result != OPEN:
            if tally.open == 0:
                if request.stale:
                    self.repair(request)
                self.requests.forget(request)
            return 0
        if not tally.hopeful():
            if request.state == UNDER_LEASE:
                self.ask_others(request)
            self.ask_enough(request)
        if tally.enough():
            if request.stood_in and self.is_owed(request):
                return 0
            if not (tally.acks & request.hedged and tally.open or request.state == UNDER_LEASE):
                self.requests.learn_usual(request)
            return self.end_read(request)
        if tally.hopeful():
            return 0
        if tally.fenced:
            return self.requests.outrun(request)
        if request.doubtful is not None:
            self.take_doubtful(request)
            return self.judge(request)
        return self.requests.finish(request, NO_QUORUM, outcome.no_quorum(self.roster, request, False))

    cdef int end_read(self, Read request) except -1:
        """End a read that has met its level. A subclass may have it wait first."""
        if request.stale:
            self.repair(request)
        return conclude(self, request)

    cdef bint is_owed(self, Read request) noexcept:
        """Whether a replica that lives, and is not known to be silent, has not answered yet."""
        cdef uint32_t silent
        self.roster.asked_last(request.plan, &silent)
        return request.tally.open & ~request.stood_in & ~silent != 0

    cdef uint32_t others(self, Read request) noexcept:
        """Replicas that could be asked besides."""
        return (self.roster.living(request.plan) & readable(request.plan) & ~request.asked
                & request.tally.need.wanted(request.tally.acks))

    cdef int hedge(self, Request any_request) except -1:
        """Ask one replica more. What such a one has won says how long the hedge waited, not how long replicas
        take: learnt from (`judge`), it would make the next hedge wait longer, and so on, for as long as one
        member does not answer.

        A lease makes only this node's own answer enough, so a read that waits for the disk becomes one of a
        quorum first."""
        cdef Read request = <Read>any_request
        cdef uint32_t asked = request.asked
        charge_silence(self.roster, request)
        if request.state == UNDER_LEASE:
            self.ask_others(request)
            request.hedged |= request.asked & ~asked
        cdef uint32_t others = self.others(request), silent
        self.roster.asked_last(request.plan, &silent)
        others = (others & ~silent) or others
        if not others:
            return 0
        cdef uint32_t other = nearest(self.roster, request.plan, others)
        cdef uint64_t due_ms = request.began_ms + self.roster.distance_of(request.plan, other)
        if request.level == 1 and self.env.monotonic_ms < due_ms:      # a near replica may still be quicker
            self.env.call_later(due_ms - self.env.monotonic_ms, partial(self.hedge_if_open, request.id))
            return 0
        self.requests.hedges += 1
        request.hedged |= other
        return self.ask(request, other)

    def hedge_if_open(self, uint64_t number):
        cdef Request request = self.requests.find(number)
        if request is not None and request.result == OPEN:
            self.hedge(request)

    cdef object give_up(self, Request any_request):
        cdef Read request = <Read>any_request
        if request.tally.enough():             # who did not answer was only waited for to be sure
            request.tally.open = request.loading = 0
            self.requests.learn_usual(request)
            Reads.end_read(self, request)      # only fallbacks are waited for so, and they promise no order
            return None
        return outcome.timed_out(self.roster, request, False)

    cdef int begin_again(self, Request any_request) except -1:
        """Under the plan that there is now. Raises levels.BadLevel."""
        cdef Read request = <Read>any_request
        cdef Plan plan = self.roster.plan_of(PyBytes_AS_STRING(request.key))
        request.plan, request.tally.need = plan, plan.need(request.level, False)
        request.sloppy = self.roster.is_sloppy(plan, database_in(request), request.level, request.flags)
        request.tally.begin()
        request.asked = request.equal = request.stale = request.hedged = 0
        request.loading = request.stood_in = request.vouching = request.unled = 0
        request.state, request.found = ASKING, False
        request.value = request.text = request.doubtful = None
        self.held.pop(request.id, None)
        return self.begin(request)

    cdef int repair(self, Read request) except -1:
        """Send the merge to the replicas that lack it; nobody waits for it. They would not take one from
        the future."""
        cdef Plan plan = request.plan
        cdef bytes frame
        cdef int i
        if not request.found or not self.clock.believes(
                request.hlc if request.actor & 1 else max(request.hlc, request.annotation)):
            return 0
        self.repairs += 1
        self.take_back(request)
        version = Version(request.key, request.hlc, request.actor, request.expiry.word,
                          request.annotation, request.tombstone, request.value)
        frame = version_frame(version, plan.since)
        for i in range(plan.count):
            if request.stale & (1 << i):
                if i == plan.mine:
                    request.equal |= <uint32_t>self.repair_mine(version) << i
                elif self.roster.alive[plan.members[i]]:
                    self.env.send(plan.members[i], frame)
        request.stale = 0
        return 0

    def repair_mine(self, version):
        """Return whether this node's replica has the version now."""
        try:
            answer = self.replica.apply_all([version])
            if answer == COLD:
                self.env.when_loaded(partial(self.repair_mine, version))
        except (StoreError, DamagedState):
            return False       # the next read, or anti-entropy, comes by again
        return answer == TAKEN


cdef int conclude(Reads reads, Read request) except -1:
    """End a read that has met its level."""
    reads.take_back(request)
    if request.state == ASKING and has_it_here(request):
        reads.holder.mark(request.plan, request.key, request.tally.acks & ~request.stood_in, request.beat)
    return reads.requests.finish(request, SUCCESS, None)


cdef bint is_step_of_write(Read request) except -1:
    """Return whether a read belongs to a write, or to a command that has locked its key."""
    return request.flags & SOLE or isinstance(request.sink, WritersOwnSink)


cdef inline bint has_it_here(Read request) noexcept:
    """Whether this node's replica has just what was read."""
    return request.plan.mine >= 0 and request.equal >> request.plan.mine & 1


cdef inline bint is_enough_alone(Plan plan, Need need) noexcept:
    """Return whether this node's own replica meets a level, so that it needs no lease."""
    return plan.mine >= 0 and plan.count == plan.readable and need.met(1 << plan.mine)


cdef State known_here(Reads reads, Plan plan, bytes key, int level, bint building):
    cdef State state = reads.replica.known(key)
    cdef Row row
    if state is not None and not building and needs_settling(key) and (
            reads.replica.read(key, <uint32_t>len(key), &row) == FOUND
            and not reads.settled.allows(plan, level, key, <uint32_t>len(key), &row)):
        return None
    reads.begun += state is not None
    return state


cdef uint32_t choose(Roster roster, Plan plan, Need need, uint32_t hopeful, uint32_t candidates) noexcept:
    """The nearest of some positions that a level still lacks, beside those that are hoped for."""
    cdef uint32_t chosen = 0, wanted
    while wanted := candidates & need.wanted(hopeful | chosen):
        chosen |= nearest(roster, plan, wanted)
    return chosen


cdef uint32_t nearest(Roster roster, Plan plan, uint32_t positions) noexcept:
    """Return the bit of the first of some positions in this data centre, or else of the nearest one."""
    cdef uint32_t near = positions & plan.near
    cdef int i, best = -1
    if near:
        return near & (~near + 1)
    for i in range(plan.count):
        if positions >> i & 1 and (best < 0 or roster.silence.distance_ms[plan.members[i]]
                                   < roster.silence.distance_ms[plan.members[best]]):
            best = i
    return <uint32_t>1 << best


cdef inline int keep(Read request, const Row* row) except -1:
    request.found = True
    request.hlc, request.actor, request.tombstone = row.hlc, row.actor, row.tombstone
    request.expiry, request.annotation = row.expiry, row.annotation
    request.value = row.value[:row.value_bytes]
    return 0


cdef bint has_all(State state, State merged, uint64_t now_ms) except -1:
    return state == merged and not lacks_live_value(state.siblings, merged.siblings, now_ms)


cdef inline bint same(Read request, const Row* row, uint64_t now_ms) except -1:
    """Whether a replica has just what was kept. (Causal annotations are each replica's own.) A marker is as
    good as its value once that has expired."""
    if request.hlc != row.hlc or request.actor != row.actor:
        return False
    if row.actor & 1:
        return request.value == row.value[:row.value_bytes]
    return request.annotation == row.annotation and same_expiry(request.expiry, row.expiry) and (
        request.tombstone == row.tombstone or not has_expiry(row.expiry) or has_passed(row.expiry, now_ms))


cdef inline bint later(const Row* row, Read request) noexcept:
    if row.hlc != request.hlc:
        return row.hlc > request.hlc
    if row.actor != request.actor:
        return row.actor > request.actor
    if row.annotation == request.annotation and same_expiry(row.expiry, request.expiry):
        return not row.tombstone           # a value and its marker
    return annotated_later(row.annotation, row.expiry, request.annotation, request.expiry)
