from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State
from libc.stdint cimport uint64_t


cdef class MissedWrites:
    cdef dict kept                         # {(stored key, hlc, actor): None}, the oldest first
    cdef int note_kept(self, bytes key, Sibling write) except -1
    cdef bint is_kept(self, bytes key, uint64_t hlc, uint64_t actor) except -1
    cdef Sibling write_in(self, bytes key, State state)


cdef bint has_missed(const Row* there, const Row* row) except -1
