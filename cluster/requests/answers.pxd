from cluster.bus.headers cimport AckHeader
from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame, Header
from cluster.environment cimport Environment
from cluster.leases.leases cimport Leases
from cluster.requests.commits cimport Commits
from cluster.requests.sweep_holds cimport SweepHolds
from cluster.settling.settled cimport Settled
from cluster.storage.replica cimport Replica
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint32_t, uint64_t


cdef class Answers:
    cdef Roster roster
    cdef Environment env
    cdef Replica replica
    cdef Commits commits
    cdef Leases leases
    cdef Settled settled
    cdef SweepHolds sweep_holds
    cdef Clock clock
    cdef object behind, again
    cdef public object hints
    cdef int receive(self, int member, object link, const Frame* frame) except -1
    cdef bint is_fenced(self, const Frame* frame) except -1
    cdef uint32_t since_of(self, const Frame* frame) except? 0
    cdef int refuse_plan(self, int member, object link, const Frame* frame) except -1
    cdef int receive_write(self, int member, object link, const Frame* frame) except -1
    cdef int receive_bundle(self, int member, object link, const Frame* frame) except -1
    cdef bint holds(self, list changes) except -1
    cdef int receive_hint(self, int member, object link, const Frame* frame) except -1
    cdef int receive_sweep(self, int member, object link, const Frame* frame) except -1
    cdef int receive_read(self, int member, object link, const Frame* frame) except -1
    cdef int stored(self, int member, object link, const Frame* frame, int answer) except -1
    cdef int acknowledge(self, int member, object link, const Frame* frame, int status, uint64_t newest_hlc,
                         bytes text) except -1
    cdef int name_holder(self, int member, const Frame* frame, int status, AckHeader* header) except -1
    cdef int chill(self, int member, object link, const Frame* frame) except -1
