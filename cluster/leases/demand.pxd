from cluster.leases.leases cimport Leases
from cluster.quorum.plan cimport Plan
from libc.stdint cimport uint64_t


cdef int revise_demand(Leases leases, uint64_t now_ms, int fading_shift) except -1
cdef bint is_wanted_ahead(Leases leases, Plan plan) except -1
cdef bint is_worth_sharing(Leases leases, Plan plan) noexcept
cdef bint is_first(Leases leases, Plan plan) except -1
