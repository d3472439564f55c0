from cluster.atomic.view cimport View
from cluster.commits.leader cimport Leader
from cluster.requests.request cimport Sink
from libc.stdint cimport uint8_t, uint32_t


cdef class Levels:
    cdef readonly int read, write
    cdef readonly uint32_t read_timeout_ms, write_timeout_ms
    cdef readonly uint8_t flags
    cpdef bint same(self, Levels other) except -1


cdef class Task(Sink):
    cdef public Levels levels
    cdef public Leader leader
    cdef public list keys, reads
    cdef public Py_ssize_t pair_bytes_max, siblings_max
    cdef public uint32_t waited_ms
    cdef public bint claims_keys, gathers, is_impatient, is_noted, reads_committed, runs_script
    cdef public bint shows_any             # without a log, it does not insist on settled versions
    cpdef run(self, View view)
    cpdef list further_reads(self)
    cpdef bint is_wanted(self) except -1
    cpdef int prolong(self) except -1
    cpdef bint is_divisible(self) except -1
    cpdef before_write(self, reply)
    cpdef ended(self, execution, reply, error)
