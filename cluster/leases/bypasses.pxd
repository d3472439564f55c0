from cluster.bus.roster cimport Roster
from libc.stdint cimport uint64_t

cdef enum:
    BYPASSED = 8               # a flag of a SUPERSEDED acknowledgement: see `may_have_bypassed`


cdef struct Bypass:
    uint64_t hlc               # the greatest stamp of a write below a majority
    int member                 # which has coordinated that write
    uint64_t others_hlc        # no such write of another coordinator has a greater stamp


cdef class Bypasses:
    cdef Roster roster
    cdef Bypass* entries
    cdef uint64_t any_key_hlc              # up to this stamp, a write of any key may have bypassed the holder

    cdef bint may_have_bypassed(self, const char* key, uint64_t hlc, int member) noexcept
    cdef int note_write(self, const char* key, uint64_t hlc, uint64_t actor, int level, int member) except -1
    cdef int note_versions(self, list versions, int level, int member) except -1
