from cluster.bus.defaults cimport Defaults
from cluster.environment cimport Environment
from cluster.requests.write cimport StampedRequest
from libc.stdint cimport uint64_t


cdef class Commits:
    cdef Defaults defaults
    cdef Environment env
    cdef list uncommitted, unsynced
    cdef public object repairer
    cdef int add(self, StampedRequest request) except -1
    cdef int refused(self, StampedRequest request) except -1
    cpdef committed(self, uint64_t position, uint64_t synced_position)
    cdef count(self, list requests)
