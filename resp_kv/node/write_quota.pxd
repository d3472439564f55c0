cimport cython
from libc.stdint cimport uint8_t, uint64_t


@cython.final
cdef class WriteQuota:
    cdef uint8_t[256] is_cache             # by physical database
    cdef readonly uint64_t spent_bytes     # of all commands that it has admitted
    cdef public uint64_t limit_bytes
    cdef public str refusal
    cdef public bint has_waiters           # it has held a write back since the owner reset this
    cdef public object on_waiter           # is called for the first of those, or None
    cdef int refuse_addition(self, int database) except -1
    cdef bint admits(self, int database, size_t command_bytes) except -1
