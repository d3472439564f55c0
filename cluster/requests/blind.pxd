from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.quorum.plan cimport Plan
from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Course, Request, Sink
from cluster.requests.writes cimport Writes
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint8_t, uint32_t, uint64_t


cdef class BlindWrites(Course):
    cdef Requests requests
    cdef Roster roster
    cdef Writes writes
    cdef Environment env
    cdef Clock clock
    cdef readonly uint64_t forwards, restamps
    cdef int write(self, bytes key, bytes value, uint64_t deadline_ms, bint tombstone, int level,
                   uint32_t timeout_ms, uint8_t flags, Sink sink) except -1
    cdef int forward(self, Request request, int member) except -1
    cdef int take_over(self, Request request) except -1
    cdef int take_back(self, Request request) except -1
    cdef int receive_overtaken(self, Request request, const Frame* frame) except -1
    cdef int overtaken(self, Request request, uint64_t newest_hlc) except -1
    cdef bint reaches_enough(self, Request request) except -1
    cdef int receive_forward(self, int member, object link, const Frame* frame) except -1
    cdef bint may_pair(self, Request request, int member) except -1
    cdef bint is_newest_here(self, Request request) except -1
    cdef int go_on_paired(self, Request request, const Frame* frame) except -1
    cdef bint pairs(self, int member, object link, const Frame* frame) except -1
