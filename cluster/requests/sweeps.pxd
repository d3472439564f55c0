from cluster.bus.roster cimport Roster
from cluster.environment cimport Environment
from cluster.leases.leases cimport Leases
from cluster.quorum.need cimport Need
from cluster.quorum.plan cimport Plan
from cluster.requests.commits cimport Commits
from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Course, Request
from cluster.storage.replica cimport Replica
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint64_t


cdef class Sweeps(Course):
    cdef Requests requests
    cdef Roster roster
    cdef Commits commits
    cdef Leases leases
    cdef Environment env
    cdef Replica replica
    cdef Clock clock
    cdef readonly uint64_t restamps
    cdef int begin(self, Request request) except -1
    cdef int stamp(self, Request request) except -1
    cdef int send_round(self, Request request) except -1
    cdef bint waits_for_leases(self, Request request) except -1
    cdef Need need_of_all(self, Plan everyone)
