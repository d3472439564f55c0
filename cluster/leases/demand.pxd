from cluster.leases.leases cimport Leases
from cluster.quorum.plan cimport Plan


cdef int revise_demand(Leases leases, int fading_shift) except -1
cdef bint is_wanted_ahead(Leases leases, Plan plan) except -1
cdef bint is_worth_sharing(Leases leases, Plan plan) noexcept
cdef bint is_first(Leases leases, Plan plan) except -1
