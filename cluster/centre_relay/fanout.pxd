from cluster.bus.roster cimport Roster
from cluster.quorum.plan cimport Plan
from libc.stdint cimport int64_t, uint32_t


cdef int64_t ask_replicas(Roster roster, Plan plan, uint32_t positions, bytes frame, bint may_wait) except -1
