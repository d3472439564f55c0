"""The grantor of read leases: what this node's replica has promised, and whom its acknowledgements name.

A replica gives the lease of a partition to one holder at a time. What it acknowledges to somebody else after
the end of a lease ends that for good: the next one has another number. A replica that has just started has
forgotten what it promised, and names everybody until that is over (limit.py).

An acknowledgement also names the leader that is about to write the key (intents.pyx), and the leader of an
open term (commits/fence.py). leases.pyx describes the protocol.
"""

from cluster.bus.headers cimport LeaseHeader, take_header
from cluster.bus.roster cimport has_local_log, is_logged_level
from cluster.bus.wire cimport SHARED
from cluster.leases.grants cimport ANYBODY, LEASE_MS, UNDECIDED, length_in
from cluster.leases.invariants cimport check_starts, check_vacant, checked_name, is_only_reader
from cluster.leases.renewals cimport PAIR_BYTES
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdlib cimport calloc, free
from libc.string cimport memcpy

from cluster.quorum import levels

cdef enum:
    BARRED_MS = 10_000         # for a holder that somebody had to wait for
    FENCE_LOOK_MS = 10         # after which the coordinator of a write that waits for an election asks again

cdef int LOCAL_QUORUM = levels.LOCAL_QUORUM
cdef uint64_t ENDLESS = ~<uint64_t>0


cdef class Grantor:
    """Members are numbers, and replicas are positions in their Plan."""

    def __init__(self, Roster roster, Gaps gaps, Renewals renewals):
        self.env = roster.env
        self.roster = roster
        self.gaps = gaps
        self.renewals = renewals
        self.intents = WriteIntents(self.env)
        self.last_number = self.env.random.getrandbits(32)

    def __dealloc__(self):
        free(self.given)

    def use_plans(self, list plans):
        """What was given stays given, whoever holds the partition now."""
        cdef int partition
        if self.partitions:
            return
        self.given = <Given*>calloc(len(plans), sizeof(Given))
        if self.given == NULL:
            raise MemoryError
        self.partitions = len(plans)
        for partition in range(self.partitions):
            self.given[partition].holder = self.given[partition].barred = -1

    # -- acknowledgements ---------------------------------------------------------------------

    cdef int named(self, int partition, int member, uint32_t silent, uint32_t* left_ms) except -1:
        """Who has to hear of a write that this replica has just stored for `member`, before it counts: 0 for
        nobody else, ANYBODY, or a member's number + 1; and for how many ms. `silent`: positions of those who
        were waited for in vain."""
        cdef Given* given = &self.given[partition]
        cdef Plan plan = self.roster.plans[partition]
        cdef uint64_t now_ms
        cdef int named = 0
        if plan.position(member) < 0:
            self.gaps.note(partition)
        if silent:
            self.bar(plan, silent)
        if self.free_ms == 0 and given.shared_ms == 0 and (given.holder < 0 or given.holder == member):
            return 0 if is_only_reader(given, member) else checked_name(self, partition, member, 0)
        now_ms = self.env.steady_ms()
        if self.free_ms:
            if now_ms < self.free_ms:
                left_ms[0] = <uint32_t>(self.free_ms - now_ms)
                return ANYBODY
            self.free_ms = 0
        if given.holder >= 0 and given.holder != member:
            given.ends = given.ends or is_among(given.holder, silent, plan)
            if now_ms >= given.until_ms:
                self.end(given, now_ms)
            elif given.holder != self.roster.me:           # a second name would make it ANYBODY
                left_ms[0] = <uint32_t>(given.until_ms - now_ms)
                named = given.holder + 1
        if given.shared_ms:
            named = self.named_beside(given, member, named, now_ms, left_ms)
        return checked_name(self, partition, member, named)

    cdef int named_for(self, const char* key, Py_ssize_t key_bytes, Round write, uint32_t* left_ms) except -1:
        """`named` for a write of a stored key. A plain one may also meet an intent, unless it comes again:
        then it was stored before all intents that are left. And the leader of its level's commit log has to
        hear of it. If that is the log of a data centre, it need not wait for a holder elsewhere."""
        cdef Plan plan = self.roster.plan_of(key)
        cdef int named = self.named(plan.partition, write.member, write.silent, left_ms), leader
        if not write.plain_hlc:
            return named
        if has_local_log(plan, write.level):
            if self.roster.dcs[write.member] != plan.here:
                return named               # this replica is no part of that log
            if not waits_for_holder(plan, write.level):
                named = left_ms[0] = 0
        if not write.silent:
            named = self.intents.named(key, key_bytes, write.member, named, left_ms)
        if (leader := self.open_leader(plan, write.level)) == 0:
            return named
        return self.named_with_leader(plan, key, key_bytes, write, leader - 1, named, left_ms)

    cdef int open_leader(self, Plan plan, int level) except -1:
        """Return which leader has to hear of a plain write at a level, in the form of `Given.leaders`."""
        cdef Given* given = &self.given[plan.partition]
        cdef bint is_local = has_local_log(plan, level)
        if not (given.leaders[0] or given.leaders[1]) or (
                plan.near != plan.everywhere and not is_logged_level(plan, level)):
            return 0
        if given.leaders[is_local] or level != LOCAL_QUORUM:
            return given.leaders[is_local]
        return UNDECIDED if self.fence.awaited_election(plan, is_local) is not None else 0

    cdef int named_with_leader(self, Plan plan, const char* key, Py_ssize_t key_bytes, Round write,
                               int leader, int named, uint32_t* left_ms) except -1:
        """Add the leader of an open term to whoever is `named`. The fence judges all but the usual case."""
        if leader == write.member or leader == self.roster.me:
            return named
        if leader + 1 != UNDECIDED and plan.position(leader) >= 0 and self.roster.alive[leader]:
            if self.roster.is_busy(leader) and self.roster.is_busy_elsewhere(leader, key[:key_bytes]):
                return named
            if not write.silent:
                return leader + 1 if named == 0 or named == leader + 1 else ANYBODY
            if not is_among(leader, write.silent | write.unheard, plan):
                return named
        cdef int verdict = self.fence.judge(plan, has_local_log(plan, write.level), key[:key_bytes],
                                            write.plain_hlc, write.silent != 0, write.is_strict)
        if verdict:
            left_ms[0] = FENCE_LOOK_MS
        return verdict or named

    cdef int named_beside(self, Given* given, int member, int named, uint64_t now_ms,
                          uint32_t* left_ms) noexcept:
        """Those who share the lease, beside whoever is `named` already."""
        cdef Share* share
        cdef uint64_t latest_ms = 0
        cdef int i
        for i in range(SHARES_MAX):
            share = &given.shares[i]
            if share.until_ms and share.member != member:
                if now_ms >= share.until_ms:
                    share.until_ms = 0
                else:
                    left_ms[0] = max(left_ms[0], <uint32_t>(share.until_ms - now_ms))
                    named = share.member + 1 if named == 0 or named == share.member + 1 else ANYBODY
            latest_ms = max(latest_ms, share.until_ms)
        given.shared_ms = latest_ms
        return named

    cdef int bar(self, Plan plan, uint32_t silent) noexcept:
        """Who was waited for in vain gets none for a while, also if what it had is over by now. For reads
        that holds of all partitions, or writes would wait for each of them in turn."""
        cdef Given* given = &self.given[plan.partition]
        cdef uint64_t until_ms = self.env.steady_ms() + BARRED_MS
        cdef int i
        if given.holder < 0 and is_among(given.barred, silent, plan):
            given.barred_ms = until_ms
        for i in range(plan.count):
            if silent >> i & 1:
                self.barred_ms[plan.members[i]] = until_ms
        return 0

    # -- grants -------------------------------------------------------------------------------

    cdef int receive_request(self, int member, object link, const Frame* frame) except -1:
        """(partition, since) pairs; the answer has a number in place of each `since`."""
        cdef LeaseHeader header
        take_header(&header, frame)
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef uint32_t length_ms = self.granted_ms(header.length_ms)
        cdef bytes request = self.renewals.request_in(member, &header, frame)
        cdef bytes answer = PyBytes_FromStringAndSize(request, len(request))
        cdef char* at = PyBytes_AS_STRING(answer)
        cdef char* end = at + len(answer)
        cdef uint32_t[2] pair
        while at < end:
            memcpy(pair, at, PAIR_BYTES)
            if pair[0] >= <uint32_t>self.partitions:
                pair[1] = 0
            elif frame.header.flags & SHARED:
                pair[1] = self.share(pair[0], pair[1], member, now_ms, length_ms)
            else:
                pair[1] = self.grant(pair[0], pair[1], member, now_ms, length_ms)
            memcpy(at, pair, PAIR_BYTES)
            at += PAIR_BYTES
        header.length_ms = length_ms if header.length_ms else 0
        return self.renewals.answer(link, header, answer)

    cdef uint32_t next_number(self) noexcept:
        """Never 0."""
        self.last_number = self.last_number + 1 or 1
        return self.last_number

    cdef int end(self, Given* given, uint64_t now_ms) noexcept:
        given.barred, given.barred_ms = given.holder, now_ms + BARRED_MS if given.ends else 0
        given.ends = False
        given.holder = -1
        if now_ms >= given.until_ms:       # a lease that was ended too soon is left for the checks to find
            given.until_ms = 0
        return 0

    cdef uint32_t granted_ms(self, uint32_t wanted_ms) except 0:
        """Return the length of a lease or an intent that this replica grants now."""
        if wanted_ms <= LEASE_MS:
            return LEASE_MS
        return self.limit.grant(length_in(wanted_ms))

    cdef bint may_give(self, Plan plan, uint32_t since, int member, uint64_t now_ms) noexcept:
        return (now_ms >= self.free_ms and self.env.clock.agreed and plan.since == since and plan.mine >= 0
                and plan.count <= HOLDERS_MAX and plan.position(member) >= 0)

    cdef uint32_t grant(self, int partition, uint32_t since, int member, uint64_t now_ms,
                        uint32_t length_ms) except? 0:
        """The number of a lease that `member` has from now on, 0: it gets none."""
        cdef Given* given = &self.given[partition]
        if not self.may_give(self.roster.plans[partition], since, member, now_ms) or (
                now_ms < self.barred_ms[member]):
            return 0
        if given.holder >= 0 and (given.holder != member or given.ends):
            if now_ms < given.until_ms:
                given.ends |= now_ms >= self.roster.handover_ms    # until then the holder stops by itself
                return 0
            self.end(given, now_ms)
        if given.holder < 0 and given.barred == member and now_ms < given.barred_ms:
            return 0
        if given.holder != member:
            check_vacant(self, partition, member)
            given.holder, given.number = member, self.next_number()
        given.until_ms, given.since = max(given.until_ms, now_ms + length_ms), since
        check_starts(self, partition, length_ms)
        self.env.clock.tick()
        return given.number

    cdef uint32_t share(self, int partition, uint32_t since, int member, uint64_t now_ms,
                        uint32_t length_ms) except? 0:
        """The same for reading only, beside the holder."""
        cdef Given* given = &self.given[partition]
        cdef Plan plan = self.roster.plans[partition]
        cdef Share* share = NULL
        cdef int i
        if not self.may_give(plan, since, member, now_ms) or not is_shareable(plan) or (
                now_ms < self.barred_ms[member]):
            return 0
        for i in range(SHARES_MAX):
            if given.shares[i].until_ms and given.shares[i].member == member:
                share = &given.shares[i]
                break
            if given.shares[i].until_ms <= now_ms:
                share = &given.shares[i]
        if share == NULL:
            return 0
        if share.until_ms == 0 or share.member != member:
            share.member, share.number = member, self.next_number()
        share.until_ms = max(share.until_ms, now_ms + length_ms)
        given.shared_ms = max(given.shared_ms, share.until_ms)
        share.since = since
        check_starts(self, partition, length_ms)
        return share.number

    def is_given(self, int partition, before=ENDLESS):
        """Whether somebody may still read by what this replica has promised, in an epoch before that."""
        cdef Given* given
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef int i
        if self.partitions == 0:
            return False
        given = &self.given[partition]
        for i in range(SHARES_MAX):
            if given.shares[i].since < before and now_ms < given.shares[i].until_ms:
                return True
        return given.holder >= 0 and given.since < before and now_ms < given.until_ms

    def give_anew(self):
        """Something was deleted of which a holder has not heard: what it knows of keys is worth nothing from
        its next request on."""
        cdef int partition, i
        for partition in range(self.partitions):
            if self.given[partition].holder >= 0:
                self.given[partition].number = self.next_number()
            for i in range(SHARES_MAX):
                if self.given[partition].shares[i].number:
                    self.given[partition].shares[i].number = self.next_number()

    def left_ms(self):
        """Return how long the longest read lease still runs that this replica has given, or has forgotten."""
        cdef uint64_t now_ms = self.env.steady_ms(), end_ms = max(now_ms, self.free_ms)
        cdef int partition
        for partition in range(self.partitions):
            end_ms = max(end_ms, self.given[partition].until_ms, self.given[partition].shared_ms)
        return end_ms - now_ms

    def returned(self, int member):
        """It stops in a moment, and goes by no lease any more."""
        cdef int partition, i
        for partition in range(self.partitions):
            for i in range(SHARES_MAX):
                if self.given[partition].shares[i].member == member:
                    self.given[partition].shares[i].until_ms = 0
            if self.given[partition].holder == member:
                self.given[partition].until_ms = 0
                self.end(&self.given[partition], 0)


cdef bint waits_for_holder(Plan plan, int level) except -1:
    try:
        return plan.need(level, True).leased
    except levels.BadLevel:                # this data centre gets its first replica, or loses its last
        return False


cdef inline bint is_among(int member, uint32_t positions, Plan plan) noexcept:
    return positions != 0 and plan.position(member) >= 0 and positions >> plan.position(member) & 1
