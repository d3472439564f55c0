from cluster.collections.tree cimport Tree
from libc.stdint cimport uint64_t


cdef class DeadlineIndex:
    cdef Tree entries
    cdef readonly tuple epoch
    cdef readonly uint64_t horizon_ms
    cdef public object cursor
    cdef int add(self, uint64_t deadline_ms, bytes name) except -1
    cdef int remove(self, uint64_t deadline_ms, bytes name) except -1
    cdef list due(self, uint64_t now_ms, Py_ssize_t count_max)
    cdef uint64_t first_ms(self, skipped) except? 0
    cdef bint covers(self, uint64_t now_ms) except -1


cdef class FieldSchedule:
    cdef dict indexes, times
    cdef Tree order
    cdef public bint has_overflowed
    cdef DeadlineIndex index(self, tuple place, tuple epoch)
    cdef DeadlineIndex new_index(self, tuple place, tuple epoch)
    cdef int drop_index(self, tuple place) except -1
    cpdef int note(self, int database, bytes key, uint64_t due_ms) except -1
