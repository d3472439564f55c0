"""Which replicas a write wakes at once.

Waking a node costs more than storing a write there. Where one more replica is enough for a write, only that
*urgent* one gets it at once. The frame for the other, the *spare*, leaves with the next urgent one, or within
some milliseconds (`Environment.send_soon`). The two change roles all the time, so that each write takes the
waiting frames along and wakes one node in all.

A wrong choice costs those milliseconds and nothing else, since the spare's answer counts like any other. No
frame waits while writes are rare, because none would follow it in time.
"""

from cluster.leases.grantor cimport SHARES_MAX, Given
from cluster.quorum.need cimport bits
from cluster.quorum.tally cimport Tally
from cluster.requests.lease_waits cimport awaited_by

cdef enum:
    WRITE_CREDIT_MS = 4        # writes are frequent if they are closer than this on average
    FREQUENT_CREDIT_MS = 100
    CREDIT_MS_MAX = 200
    ROLE_MS = 2
    LATE_MS = 2
    LATE_MEMORY_MS = 250
    QUICK_SYNC_USEC_MAX = 1000


cdef class Spares:
    """Replicas are bits of their positions in a Plan."""

    def __init__(self, Grantor grantor):
        self.grantor, self.roster = grantor, grantor.roster

    cdef bint are_possible(self) noexcept:
        """Where writes wait for slow syncs, all replicas get them at once, so that the quickest counts."""
        return not self.roster.defaults.wait_for_sync or self.roster.env.sync_usec <= QUICK_SYNC_USEC_MAX

    cdef bint count_write(self) noexcept:
        """Count a write, or the entries of one frame, and return whether such are frequent."""
        cdef uint64_t now_ms = self.roster.env.monotonic_ms
        self.credit_ms -= min(self.credit_ms, now_ms - self.written_ms)
        self.credit_ms = min(self.credit_ms + WRITE_CREDIT_MS, <uint64_t>CREDIT_MS_MAX)
        self.written_ms = now_ms
        return self.credit_ms >= FREQUENT_CREDIT_MS

    cdef uint32_t readers(self, Plan plan) noexcept:
        """Return the other replicas that this one lets read alone. Every write has to wait for them."""
        cdef Given* given = &self.grantor.given[plan.partition]
        cdef uint32_t readers = bit_of(plan, given.holder)
        cdef int i
        for i in range(SHARES_MAX if given.shared_ms else 0):
            if given.shares[i].until_ms:
                readers |= bit_of(plan, given.shares[i].member)
        return readers & ~(1 << plan.mine)

    cdef uint32_t candidates(self, Plan plan, uint32_t positions) noexcept:
        """Return those of some replicas that are likely to answer at once."""
        cdef uint32_t silent
        cdef uint32_t doubtful = self.roster.asked_last(plan, &silent) | self.roster.demoted[plan.partition]
        if self.roster.defaults.wait_for_sync:
            for member in self.roster.env.timers.sync_times:
                doubtful |= bit_of(plan, member)
        return positions & plan.near & ~doubtful

    cdef uint32_t next_urgent(self, Plan plan, uint32_t candidates) noexcept:
        """Return the candidate whose turn it is, or 0 if there is none. One that has just been late is passed
        over. The turn goes by the members' numbers, so that all partitions agree."""
        cdef uint64_t now_ms = self.roster.env.monotonic_ms, rank, best_rank = 0
        cdef bint prefers_lower = now_ms // ROLE_MS % 2
        cdef uint32_t best = 0
        cdef int i, member
        for i in range(plan.count):
            if candidates >> i & 1:
                member = plan.members[i]
                rank = max(self.late_until_ms[member], now_ms) * MEMBERS_MAX
                rank += member if prefers_lower else MEMBERS_MAX - 1 - member
                if not best or rank < best_rank:
                    best, best_rank = 1 << i, rank
        return best

    cdef uint32_t of_write(self, Write request, uint32_t positions) noexcept:
        """Return the spares among the replicas that lack a write which this one has just taken.

        A write that needs no other replica has none, since it would stay without a second copy for
        longer."""
        cdef Plan plan = request.plan
        cdef Tally tally = request.tally
        cdef uint32_t taken = tally.acks | tally.heard | 1 << plan.mine
        cdef uint32_t awaited = awaited_by(request) & positions
        if plan.partition < 0 or not positions or not self.are_possible():
            return 0
        if not self.count_write() or (tally.need.met(taken) and bits(taken) == 1):
            return 0
        if not tally.need.met(taken | awaited):
            request.urgent = self.next_urgent(plan, self.candidates(plan, positions & ~awaited))
            awaited |= request.urgent
        return positions & ~awaited if tally.need.met(taken | awaited) and not awaited & ~plan.near else 0

    cdef void note_answer(self, Write request) noexcept:
        """A write that has an urgent replica has got its first answer, from whichever one."""
        cdef uint64_t now_ms = self.roster.env.monotonic_ms
        cdef int i
        for i in range(request.plan.count if now_ms >= request.began_ms + LATE_MS else 0):
            if request.urgent >> i & 1:
                self.late_until_ms[request.plan.members[i]] = now_ms + LATE_MEMORY_MS
        request.urgent = 0


cdef inline uint32_t bit_of(Plan plan, int member) noexcept:
    cdef int position = plan.position(member)
    return 0 if position < 0 else 1 << position
