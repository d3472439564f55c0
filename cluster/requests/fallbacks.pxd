from cluster.bus.roster cimport Roster
from cluster.requests.commits cimport Commits
from cluster.requests.request cimport Request
from libc.stdint cimport uint32_t


cdef class Fallbacks:
    cdef Roster roster
    cdef Commits commits
    cdef object hints

    cdef int ask(self, Request request) except -1
    cdef int receive(self, Request request, uint32_t bit, int status) except -1
    cdef int keep_for(self, Request request, uint32_t positions) except -1
