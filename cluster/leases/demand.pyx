"""Which read leases a node asks for. That decides what reads and writes cost, and never what they return.

A shared lease saves each read at this node a round trip, and adds one to each write that another node
coordinates. So a partition has a *debt*, which those writes raise and reads lower. Sharing ends when the debt
is at its limit, and begins again when it is paid. This needs no estimate of a rate, which the few commands
that one of many partitions gets in a second would not allow.

For the same reason, a node whose reads go to many partitions asks for the leases of all. Those that it
coordinates are counted apart from the others, since a cluster client reads only the former.

docs/decisions/0092-waking-fewer-nodes.md has the alternatives.
"""

from cluster.leases.leases cimport Held
from libc.stdint cimport uint32_t

from cluster.quorum import levels

cdef enum:
    DEBT_MAX = 16
    CALM_MS = 500              # without any write of another node; all debts are cancelled then
    BREADTH_MIN = 24           # the partitions that were used in each period, summed over about a second

cdef int QUORUM = levels.QUORUM


cdef int revise_demand(Leases leases, uint64_t now_ms, int fading_shift) except -1:
    """Take in the reads and writes since the last renewal. Earlier counts lose their share of
    2 ** -fading_shift."""
    cdef Held* held
    cdef int partition
    cdef bint is_calm = now_ms >= leases.written_ms + CALM_MS
    leases.own_breadth = faded(leases.own_breadth, fading_shift)
    leases.other_breadth = faded(leases.other_breadth, fading_shift)
    for partition in range(leases.partitions):
        held = &leases.held[partition]
        if (held.used or held.reads) and is_first(leases, leases.roster.plans[partition]):
            leases.own_breadth += 1
        elif held.reads:
            leases.other_breadth += 1
        if held.writes:
            leases.written_ms = now_ms
        if is_calm:
            held.debt = 0
        add_debt(held, leases.reads_a_write * held.writes - held.reads)
        held.earlier_reads = faded(held.earlier_reads + held.reads, fading_shift)
        held.reads = held.writes = 0
    return 0


cdef bint is_wanted_ahead(Leases leases, Plan plan) except -1:
    """Return whether a partition is likely to be used soon, because so many others are."""
    if leases.own_breadth + leases.other_breadth < BREADTH_MIN or plan.near != plan.everywhere:
        return False
    return leases.other_breadth >= BREADTH_MIN or is_first(leases, plan)


cdef bint is_worth_sharing(Leases leases, Plan plan) noexcept:
    """Return whether so much is read at this replica that writes shall wait for it. None shall for one that
    is slow or behind."""
    cdef Held* held = &leases.held[plan.partition]
    if held.is_mostly_written or not leases.is_shareable(plan):
        return False
    if leases.roster.demoted[plan.partition] >> plan.mine & 1:
        return False
    return leases.other_breadth >= BREADTH_MIN or (
        held.earlier_reads + held.reads > leases.reads_min + leases.reads_a_write * held.writes)


cdef bint is_first(Leases leases, Plan plan) except -1:
    return leases.roster.preferred(plan, QUORUM) == leases.roster.me


cdef inline void add_debt(Held* held, float change) noexcept:
    held.debt = max(0, min(held.debt + change, <float>DEBT_MAX))
    if held.debt == 0 or held.debt == DEBT_MAX:
        held.is_mostly_written = held.debt != 0


cdef inline uint32_t faded(uint32_t count, int shift) noexcept:
    return count - ((count + (1 << shift) - 1) >> shift)
