"""Which read leases a node asks for. That decides what reads and writes cost, and never what they return.

A shared lease saves each read at this node a round trip, and adds one to each write that another node
coordinates. So a partition has a *debt*, which those writes raise and reads lower. Sharing ends when the debt
is at its limit, and begins again when it is paid.

One of many partitions gets few commands in a second, so each also goes by what the others get. All debts
follow the *trend* of how many partitions are written and how many are read, which no hot key can sway. And a
node that reads many partitions asks for the leases of all. Those that it coordinates are counted apart, since
a cluster client reads only those.

docs/decisions/0092-waking-fewer-nodes.md has the alternatives.
"""

from cluster.leases.grantor cimport is_shareable
from cluster.leases.holder cimport Held
from libc.stdint cimport uint32_t

from cluster.quorum import levels

cdef enum:
    DEBT_MAX = 16
    TREND_MAX = 2
    BREADTH_MIN = 24           # the partitions that were used in each period, summed over about a second

cdef int QUORUM = levels.QUORUM


cdef struct Breadth:           # partitions, since the last renewal
    uint32_t own               # those in use that this node coordinates
    uint32_t read, written     # of the others


cdef int revise_demand(Holder holder, int fading_shift) except -1:
    """Take in the reads and writes since the last renewal. Earlier counts lose their share of
    2 ** -fading_shift."""
    cdef Held* held
    cdef int partition
    cdef Breadth breadth = breadth_of(holder)
    cdef float trend = trend_of(breadth.read, holder.reads_a_write * breadth.written)
    holder.own_breadth = faded(holder.own_breadth, fading_shift) + breadth.own
    holder.other_breadth = faded(holder.other_breadth, fading_shift) + breadth.read
    for partition in range(holder.partitions):
        held = &holder.held[partition]
        add_debt(held, trend + holder.reads_a_write * held.writes - held.reads)
        held.earlier_reads = faded(held.earlier_reads + held.reads, fading_shift)
        held.reads = held.writes = 0
    return 0


cdef bint is_wanted_ahead(Holder holder, Plan plan) except -1:
    """Return whether a partition is likely to be used soon, because so many others are."""
    if holder.own_breadth + holder.other_breadth < BREADTH_MIN:
        return False
    if plan.mine < 0 or plan.near != plan.everywhere:
        return False
    return holder.other_breadth >= BREADTH_MIN or is_first(holder, plan)


cdef bint is_worth_sharing(Holder holder, Plan plan) noexcept:
    """Return whether so much is read at this replica that writes shall wait for it. None shall for one that
    is slow or behind."""
    cdef Held* held = &holder.held[plan.partition]
    if held.is_mostly_written or not is_shareable(plan):
        return False
    if holder.roster.demoted[plan.partition] >> plan.mine & 1:
        return False
    return holder.other_breadth >= BREADTH_MIN or (
        held.earlier_reads + held.reads > holder.reads_min + holder.reads_a_write * held.writes)


cdef bint is_first(Holder holder, Plan plan) except -1:
    return holder.roster.preferred(plan, QUORUM) == holder.roster.me


cdef Breadth breadth_of(Holder holder) except *:
    cdef Breadth breadth = Breadth(0, 0, 0)
    cdef Held* held
    cdef int partition
    for partition in range(holder.partitions):
        held = &holder.held[partition]
        if not (held.used or held.reads or held.writes):
            continue
        if is_first(holder, holder.roster.plans[partition]):
            breadth.own += held.used
        else:
            breadth.read += held.reads != 0
            breadth.written += held.writes != 0
    return breadth


cdef inline float trend_of(float gain, float cost) noexcept:
    return TREND_MAX * ((cost - gain) / (cost + gain) if cost else -1)


cdef inline void add_debt(Held* held, float change) noexcept:
    held.debt = max(0, min(held.debt + change, <float>DEBT_MAX))
    if held.debt == 0 or held.debt == DEBT_MAX:
        held.is_mostly_written = held.debt != 0


cdef inline uint32_t faded(uint32_t count, int shift) noexcept:
    return count - ((count + (1 << shift) - 1) >> shift)
