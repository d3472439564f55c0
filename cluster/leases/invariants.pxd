"""The rules that read leases assert. None reads a clock: `until_ms` is 0 once a lease was seen to be over."""

from cluster.leases.grantor cimport SHARES_MAX, Given, Grantor
from cluster.leases.grants cimport ANYBODY, LEASE_MS
from cluster.leases.holder cimport Holder
from cluster.quorum.plan cimport Plan
from libc.stdint cimport uint32_t, uint64_t


cdef inline int check_vacant(Grantor grantor, int partition, int member) except -1:
    """A replica gives the lease of a partition to one holder at a time."""
    if grantor.given[partition].until_ms:
        grantor.env.halt(f"member {member} gets the lease of partition {partition} before the last is over")
    return 0


cdef inline int check_starts(Grantor grantor, int partition, uint32_t length_ms) except -1:
    """A replica gives no lease while one may run that it has forgotten in a restart."""
    cdef Given* given = &grantor.given[partition]
    cdef uint64_t earliest_end_ms = grantor.free_ms + LEASE_MS
    if 0 < given.until_ms < earliest_end_ms or 0 < given.shared_ms < earliest_end_ms or (
            max(given.until_ms, given.shared_ms) < grantor.free_ms + length_ms):
        grantor.env.halt(f"a lease of partition {partition} was given too soon after the start")
    return 0


cdef inline int checked_name(Grantor grantor, int partition, int coordinator, int named) except -1:
    """Return `named`. An acknowledgement names all who may read alone, unless they know of the write."""
    cdef Given* given = &grantor.given[partition]
    cdef inline int i
    if given.until_ms and is_left_out(given.holder, coordinator, named) and given.holder != grantor.roster.me:
        grantor.env.halt(f"an acknowledgement leaves out the lease holder of partition {partition}")
    for i in range(SHARES_MAX):
        if given.shares[i].until_ms and is_left_out(given.shares[i].member, coordinator, named):
            grantor.env.halt(f"an acknowledgement leaves out who shares the lease of partition {partition}")
    return named


cdef inline bint is_only_reader(const Given* given, int member) noexcept:
    """The usual case of `checked_name`, which spares a call."""
    cdef inline int i
    for i in range(SHARES_MAX):
        if given.shares[i].until_ms:
            return False
    return given.holder == member or not given.until_ms


cdef inline bint is_left_out(int reader, int coordinator, int named) noexcept:
    return reader != coordinator and named != ANYBODY and not 0 != named == reader + 1


cdef inline int check_epoch(Holder holder, Plan plan) except -1:
    """A holder keeps no promise across a change of replicas. A request may still have an older plan."""
    cdef uint32_t since = holder.held[plan.partition].since
    if since != plan.since and plan is holder.roster.plans[plan.partition]:
        holder.env.halt(f"partition {plan.partition} is read alone in epoch {plan.since}, by promises of "
                        f"epoch {since}")
    return 0
