from libc.stdint cimport uint64_t

cdef enum:
    DURATION_BUCKETS = 32
    LEVEL_CODES = 128                      # cluster/quorum/levels.py
    NO_LEVEL = 0                           # the command involves no replicas


cdef class Series:
    cdef readonly uint64_t nsec
    cdef readonly dict errors              # code -> count
    cdef uint64_t[DURATION_BUCKETS] buckets
    cdef int note(self, uint64_t nsec, str error) except -1


cdef class CommandMeter:
    cdef str name
    cdef bint writes                       # whether the write level applies to it, or the read level
    cdef list by_level                     # Series or None
    cdef Series at(self, int level)


cdef class Meter:
    cdef list by_number                    # CommandMeter or None
    cdef CommandMeter of(self, row, Py_ssize_t number)
