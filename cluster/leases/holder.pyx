"""The holder of read leases: what the replicas have promised this node, and which keys it may read alone.

A promise lasts by this node's own clock, and from before it asked on. It is about what is acknowledged from
then on. Of what was before, the holder has all

    of a partition   where no replica knows of a write that another has missed (gaps.pyx), or that was
                     proved to be the same on all replicas since (repair/watermarks.py), or that it has caught
                     up on from the others while a replica is down (standing/completeness.py)
    of a key         that it has read from most of those who had given it a lease, or written to them: `marks`

and reads each other key from a quorum, once.

It renews the leases that are in use (demand.pyx). Its own replica is one of those that promise, so it calls
the grantor of this node directly. leases.pyx describes the protocol.
"""

from cluster.bus.headers cimport LeaseHeader, take_header
from cluster.bus.wire cimport SHARED
from cluster.leases.demand cimport is_first, is_wanted_ahead, is_worth_sharing, revise_demand
from cluster.leases.grants cimport LEASE_MS, LEASE_MS_MAX, held_ms, length_in
from cluster.leases.invariants cimport check_epoch
from cluster.leases.marks cimport BEATS_MAX, beat_of
from cluster.leases.renewals cimport PAIR_BYTES, request_number
from cluster.quorum.need cimport bits
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdlib cimport calloc, free
from libc.string cimport memcpy, memset

from cluster.leases.lengths import SPARE_MS, LeaseLengths, delays_local_writes

cdef enum:
    RENEW_MS = 120
    RARE_RENEW_MS = 280        # where frames are many or go far; an idle node's tick may add 50 ms
    ANSWER_MS = 20             # within which a lease that was asked for is expected
    WANTED_MS = 1500           # after the last command a lease is renewed for so long
    DISTANT_WANTED_MS = 60_000
    DOUBTED_MAX = 10_000


cdef class Holder:
    """Members are numbers, and replicas are positions in their Plan."""

    def __init__(self, Grantor grantor, Replica replica, Marks marks):
        self.env = grantor.env
        self.roster = grantor.roster
        self.gaps = grantor.gaps
        self.renewals = grantor.renewals
        self.grantor = grantor
        self.replica = replica
        self.marks = marks
        self.lengths = LeaseLengths(self.roster, LEASE_MS, LEASE_MS_MAX)
        self.wanted = True
        self.beat = 1
        self.period_ms = RENEW_MS
        self.reads_a_write = 1.5
        self.reads_min = 8
        self.doubted = set()

    def __dealloc__(self):
        free(self.held)

    def use_plans(self, list plans):
        """Forget the promises of the partitions whose replicas have changed."""
        cdef Plan plan
        if self.partitions == 0:
            self.held = <Held*>calloc(len(plans), sizeof(Held))
            if self.held == NULL:
                raise MemoryError
            self.partitions = len(plans)
        for plan in plans:
            if self.held[plan.partition].since != plan.since:
                memset(&self.held[plan.partition], 0, sizeof(Held))
                self.held[plan.partition].since = plan.since

    # -- reading alone ------------------------------------------------------------------------

    cdef bint covers(self, Plan plan, const char* key, Py_ssize_t key_bytes, uint64_t now_ms) except -1:
        """Whether this node has all of a stored key that was acknowledged until now."""
        cdef Held* held = &self.held[plan.partition]
        if not may_hold(self, plan):
            return False
        held.used = True
        held.reads += 1
        if not (self.suffice(&held.alone, plan, key, key_bytes, now_ms)
                or self.suffice(&held.beside, plan, key, key_bytes, now_ms)):
            self.unasked_reads += held.asked_ms + self.period_ms < now_ms and (
                is_first(self, plan) or is_worth_sharing(self, plan))
            return False
        check_epoch(self, plan)
        self.reads += 1
        return True

    def covers_clocks(self, Plan plan, uint64_t now_ms):
        """Return whether this node's clock has passed all acknowledged writes of a partition. Each promise
        has brought its replica's clock along, and this node hears of all that is acknowledged later."""
        cdef Held* held = &self.held[plan.partition]
        cdef int i, given = 1
        if not may_hold(self, plan):
            return False
        held.used = True
        for i in range(plan.count):
            given += i != plan.mine and held.alone.until_ms[i] > now_ms
        return 2 * given > plan.count

    def covers_partitions(self, partitions):
        """Return whether this node has all that was acknowledged until now of every key of these."""
        cdef Plan plan
        cdef Held* held
        cdef Promises* promises
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef int i, proved
        cdef bint covers_all = True
        for partition in partitions:
            plan = self.roster.plans[partition]
            if not may_hold(self, plan):
                return False
            held, proved = &self.held[plan.partition], 1
            held.used = True
            promises = &held.beside if held.shares else &held.alone
            for i in range(plan.count):
                proved += i != plan.mine and promises.until_ms[i] > now_ms and self.reaches_back(
                    promises, plan.partition, i)
            covers_all &= 2 * proved > plan.count
        return covers_all

    cdef bint suffice(self, Promises* promises, Plan plan, const char* key, Py_ssize_t key_bytes,
                      uint64_t now_ms) noexcept:
        """Whether most replicas have promised it, and cover that key."""
        cdef uint64_t mark
        cdef uint32_t beat
        cdef int i, given = 1, proved = 1
        for i in range(plan.count):
            if i != plan.mine and promises.until_ms[i] > now_ms:
                given += 1
                proved += self.reaches_back(promises, plan.partition, i)
        if 2 * proved <= plan.count:
            if 2 * given <= plan.count:
                return False
            mark, self.uses_marks = self.marks.of(key, key_bytes), 2
            beat, given = beat_of(mark), 1
            for i in range(plan.count):
                given += i != plan.mine and (mark >> i & 1) != 0 and promises.until_ms[i] > now_ms and (
                    promises.beats[i] <= beat)
            if 2 * given <= plan.count:
                return False
        return True

    cdef bint reaches_back(self, Promises* promises, int partition, int position) noexcept:
        """Whether this node has all that a replica had acknowledged before its promise."""
        return promises.beats[position] <= self.gaps.accounts[partition].whole_beat or (
            promises.began_hlc[position] < self.replica.verified[partition])

    cdef bint shares_with(self, Plan plan, int member) noexcept:
        """Whether it has promised to let this node read alone: then what the two agree about is covered."""
        cdef int position = plan.position(member)
        return plan.mine >= 0 and position >= 0 and (
            self.held[plan.partition].beside.until_ms[position] > self.env.steady_ms())

    cdef bint holds(self, Plan plan) noexcept:
        """Whether most replicas have promised it."""
        cdef Held* held = &self.held[plan.partition]
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef int i, given = 1
        for i in range(plan.count):
            given += i != plan.mine and (held.alone.until_ms[i] > now_ms or held.beside.until_ms[i] > now_ms)
        return plan.may_lease and plan.mine >= 0 and 2 * given > plan.count

    cdef bint is_proved(self, Plan plan) noexcept:
        """Whether no key needs a mark."""
        cdef Held* held = &self.held[plan.partition]
        cdef Promises* promises = &held.beside if held.shares else &held.alone
        cdef int i
        for i in range(plan.count):
            if i != plan.mine and not self.reaches_back(promises, plan.partition, i):
                return False
        return True

    # -- what this node has, and has missed ---------------------------------------------------

    def backdate(self, int partition, members, uint32_t beat, uint64_t settled_hlc):
        """This node has all writes that had ended at a beat, and none from before `settled_hlc` was still
        open then. So the promises of these members that began before both count as if they had always held.
        A younger promise may have come after its replica had stored a write that is acknowledged later."""
        cdef Plan plan = self.roster.plans[partition]
        cdef Held* held = &self.held[partition]
        cdef int i
        for i in range(min(plan.count, <int>HOLDERS_MAX)):
            if plan.members[i] in members and beat <= self.beat:
                if held.alone.beats[i] <= beat and held.alone.began_hlc[i] < settled_hlc:
                    held.alone.beats[i] = 0
                if held.beside.beats[i] <= beat and held.beside.began_hlc[i] < settled_hlc:
                    held.beside.beats[i] = 0

    cdef int mark(self, Plan plan, bytes key, uint32_t replicas, uint32_t beat) except -1:
        """These had nothing that this node has not; they were asked at that `beat`. It counts where most
        replicas are among them, and this one. A write that this node has refused may reach them later, and
        succeed, so nothing counts until a proof has passed the refusal."""
        if plan.mine < 0 or not replicas >> plan.mine & 1 or 2 * bits(replicas) <= plan.count:
            return 0
        if not self.wanted or not plan.may_lease or not 0 < beat <= self.beat:
            return 0
        self.held[plan.partition].used = True
        if self.held[plan.partition].wanted_ms and not self.is_proved(plan):
            if self.held[plan.partition].refused_hlc <= self.replica.verified[plan.partition]:
                self.marks.put(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), beat, replicas)
            self.marked, self.uses_marks = self.marked + 1, 2
        return 0

    cdef int mark_written(self, Plan plan, const Frame* frame) except -1:
        """This node has stored another one's blind write. That replaces all that those replicas had whose
        promises began before it was stamped; of the rest this node hears, and it has dropped none of it."""
        cdef Held* held = &self.held[plan.partition]
        cdef uint32_t replicas = 1 << plan.mine
        cdef int i
        held.used = held.used or self.wanted
        for i in range(plan.count):
            if held.alone.beats[i] > self.dropped_beat and frame.header.hlc > max(
                    held.alone.began_hlc[i], held.beside.began_hlc[i]):
                replicas |= 1 << i
        return self.mark(plan, frame.key[:frame.key_bytes], replicas, self.beat)

    cdef int next_beat(self) noexcept:
        """When they are used up all marks are void, and leases begin anew."""
        cdef int partition
        self.beat += 1
        if self.beat == BEATS_MAX:
            self.marks.clear()
            self.gaps.waiting.clear()
            for partition in range(self.partitions):
                self.gaps.forget_answers(partition)
                memset(&self.held[partition].alone, 0, sizeof(Promises))
                memset(&self.held[partition].beside, 0, sizeof(Promises))
            self.beat, self.dropped_beat = 1, 0
        return 0

    cdef int drop(self, int partition) noexcept:
        """This node has not stored something that others may have: it knows of no key any more."""
        if partition >= 0 and self.partitions:
            self.next_beat()
            self.gaps.note(partition)
            self.begin_anew(&self.held[partition].beside)
            self.begin_anew(&self.held[partition].alone)
        return 0

    cdef int note_refusal(self, int partition) noexcept:
        """`drop` for a write that goes on without this node."""
        if partition >= 0 and self.partitions:
            self.held[partition].refused_hlc = self.env.clock.last + 1
        return self.drop(partition)

    cdef int begin_anew(self, Promises* promises) noexcept:
        cdef int i
        self.dropped_beat = self.beat
        for i in range(HOLDERS_MAX):
            promises.beats[i], promises.began_hlc[i] = self.beat, self.env.clock.last
        return 0

    def drop_all(self):
        """It has not deleted a whole database."""
        for partition in range(self.partitions):
            self.note_refusal(partition)

    cdef int doubt(self, list changes) except -1:
        """A replica has versions of these keys that this node had not seen: the next command asks a
        quorum."""
        if len(self.doubted) >= DOUBTED_MAX:
            self.doubted.clear()
        self.doubted.update([change.key for change in changes])
        return 0

    # -- asking for leases --------------------------------------------------------------------

    def ask_at_once(self, Plan plan):
        """Ask for a lease that has run out, because the partition was idle or a command took long. Return
        whether an answer is about to come."""
        cdef Held* held = &self.held[plan.partition]
        cdef uint64_t now_ms = self.env.steady_ms()
        if not plan.may_lease or not self.wanted or (
                held.wanted_ms > now_ms and (held.shares or self.holds(plan))):
            return False
        if held.wanted_ms <= now_ms or held.asked_ms + self.period_ms < now_ms:
            held.used, self.unasked_reads = True, UNASKED_READS_MAX
            self.tick()
        return held.asked_ms + ANSWER_MS >= now_ms and not held.shares

    def give_back(self):
        """Read by none from now on. The others are to be told."""
        self.given_back = True

    cdef int tick(self) except -1:
        """Ask for what is wanted: of partitions whose writes this node coordinates, and of those that are
        worth sharing. Between two renewals it asks for more as soon as that would spare many reads."""
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef Plan plan
        cdef Held* held
        cdef uint32_t[2] pair
        cdef int i
        cdef bint is_due = now_ms >= self.renew_ms
        if not (is_due or self.unasked_reads >= UNASKED_READS_MAX) or not self.partitions or self.given_back:
            return 0
        cdef dict asked = {}, lengths = {}
        cdef bytes entry
        self.unasked_reads = 0
        if is_due:
            self.begin_renewal(now_ms)
        for plan in self.roster.plans:
            held = &self.held[plan.partition]
            if not is_due and now_ms <= held.asked_ms + self.period_ms:
                continue
            if held.used or is_wanted_ahead(self, plan):
                held.used, held.wanted_ms = False, now_ms + WANTED_MS
                if held.length_ms and is_first(self, plan):
                    self.distant_ms = now_ms + DISTANT_WANTED_MS
            if held.length_ms and now_ms < self.distant_ms and is_first(self, plan) and (
                    not delays_local_writes(plan.places)):
                held.wanted_ms = now_ms + WANTED_MS
            if held.wanted_ms <= now_ms or not self.wanted or not plan.may_lease or plan.mine < 0:
                continue
            held.shares = not is_first(self, plan)
            if not held.shares:
                self.grant_own(plan, now_ms)
            elif not is_worth_sharing(self, plan):
                continue
            pair[0], pair[1], held.asked_ms = plan.partition, plan.since, now_ms
            entry = (<char*>pair)[:PAIR_BYTES]
            for i in range(plan.count):
                if i != plan.mine and self.roster.alive[plan.members[i]]:
                    request = request_number(plan.members[i], held.shares)
                    if (pairs := asked.get(request)) is None:
                        pairs = asked[request] = []
                    (<list>pairs).append(entry)
                    if held.length_ms and not held.shares and (
                            self.roster.silence.distance_ms[plan.members[i]]):
                        lengths[request] = max(lengths.get(request, 0), held.length_ms)
        self.renewals.ask(asked, lengths, now_ms, is_due)
        return 0

    cdef int begin_renewal(self, uint64_t now_ms) except -1:
        """Revise the lengths, and set the time of the next renewal. A short lease across a distance has no
        time to spare for rare ones."""
        cdef int partition
        cdef bint is_rare = self.renewals.is_large
        revise_demand(self, 3 if self.period_ms == RENEW_MS else 2)
        self.uses_marks = max(self.uses_marks, 1) - 1
        if self.grantor.limit.allows_long:
            self.grantor.limit.tick(now_ms)
            for partition, length_ms in enumerate(self.lengths.revise(now_ms)):
                self.held[partition].length_ms = length_ms
            is_rare = is_rare or self.lengths.wanted_ms != 0
        elif self.roster.farthest_ms > SPARE_MS:
            is_rare = False
        self.period_ms = RARE_RENEW_MS if is_rare else RENEW_MS
        self.renew_ms = now_ms + self.period_ms
        return 0

    cdef int grant_own(self, Plan plan, uint64_t now_ms) except -1:
        """This node's replica is one of those that promise."""
        cdef Held* held = &self.held[plan.partition]
        cdef uint32_t number = self.grantor.grant(
            plan.partition, plan.since, self.roster.me, now_ms, LEASE_MS)
        if number:
            self.take(&held.alone, plan.mine, number, now_ms + held_ms(LEASE_MS), 0)
        return 0

    cdef int receive_grants(self, int member, const Frame* frame) except -1:
        cdef LeaseHeader header
        take_header(&header, frame)
        cdef bytes grants = self.renewals.grants_in(member, &header, frame)
        cdef const char* at = grants
        cdef const char* end = at + len(grants)
        cdef uint64_t until_ms = min(header.asked_ms, self.env.steady_ms()) + held_ms(
            length_in(header.length_ms))
        cdef uint32_t[2] pair
        cdef Plan plan
        cdef Held* held
        cdef int position
        cdef uint32_t beat
        cdef list unproved = []
        while at < end:
            memcpy(pair, at, PAIR_BYTES)
            at += PAIR_BYTES
            if pair[0] < <uint32_t>self.partitions:
                plan = self.roster.plans[pair[0]]
                position = plan.position(member)
                if 0 <= position < HOLDERS_MAX and pair[1]:
                    held, beat = &self.held[pair[0]], self.beat
                    self.take(&held.beside if frame.header.flags & SHARED else &held.alone, position, pair[1],
                              until_ms, frame.header.sent_hlc)
                    if self.beat != beat:
                        self.gaps.begin(pair[0])
                    if plan.may_lease and not self.is_proved(plan) and self.gaps.is_due(
                            pair[0], held.reads or held.earlier_reads or held.length_ms):
                        unproved.append(plan)
        if unproved:
            self.gaps.ask(unproved, self.beat)
        return 0

    cdef int take(self, Promises* promises, int position, uint32_t number, uint64_t until_ms,
                  uint64_t hlc) noexcept:
        """A replica whose clock shows `hlc` has given a lease."""
        if promises.numbers[position] != number:
            self.next_beat()
            promises.numbers[position], promises.beats[position] = number, self.beat
            promises.began_hlc[position] = hlc
        promises.until_ms[position] = max(promises.until_ms[position], until_ms)
        return 0


cdef inline bint may_hold(Holder holder, Plan plan) noexcept:
    return holder.wanted and not holder.given_back and plan.may_lease and plan.mine >= 0
