cimport cython
from cluster.collections.tree cimport Tree
from engine.engine cimport Engine
from engine.entries.deadlines cimport Deadlines
from engine.entries.entry cimport Entry
from libc.stdint cimport int64_t, uint64_t


@cython.final
cdef class SparseRanges:
    cdef Engine engine
    cdef Deadlines deadlines
    cdef readonly list bounds      # the first position of each range and the one behind its last, ascending
    cdef Tree keys                 # (position, stored key) of all that may live in the ranges
    cdef readonly int64_t bytes
    cdef int64_t dead_count        # of the records that pages need not pass
    cdef int64_t write_count       # since the last page that was served here
    cdef uint64_t judged_ms        # the latest time at which a key was left out as expired
    cdef uint64_t cleared_sequence
    cdef int note(self, const Entry* entry) except -1
    cdef int add(self, bytes key) except -1
