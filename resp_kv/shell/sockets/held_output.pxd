cimport cython
from libc.stdint cimport uint64_t
from resp_kv.dispatch.connection cimport Connection


@cython.final
cdef class HeldOutput:
    cdef object batches                    # (position in the log, [Connection, count of bytes, ...])
    cdef list newest                       # the list of the last one
    cdef uint64_t position                 # of that one
    cdef uint64_t waiter_count             # of all that have been held so far
    cdef int hold(self, Connection connection, uint64_t position) except -1
    cdef list release(self, uint64_t synced_position)
    cdef set drop(self)
    cdef set connections(self)
