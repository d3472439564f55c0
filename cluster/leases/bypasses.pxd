from cluster.leases.leases cimport Leases
from libc.stdint cimport uint64_t

cdef enum:
    BYPASSED = 8               # a flag of a SUPERSEDED acknowledgement: see `may_have_bypassed`


cdef int note_write(Leases leases, const char* key, uint64_t hlc, uint64_t actor, int level,
                    int member) except -1
cdef int note_versions(Leases leases, list versions, int level, int member) except -1
cdef bint may_have_bypassed(Leases leases, const char* key, uint64_t hlc, int member) except -1
