from cluster.leases.holder cimport Holder
from cluster.quorum.plan cimport Plan


cdef int revise_demand(Holder holder, int fading_shift) except -1
cdef bint is_wanted_ahead(Holder holder, Plan plan) except -1
cdef bint is_worth_sharing(Holder holder, Plan plan) noexcept
cdef bint is_first(Holder holder, Plan plan) except -1
