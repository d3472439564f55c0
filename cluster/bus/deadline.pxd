cimport cython
from cluster.bus.roster cimport Roster
from cluster.quorum.plan cimport Plan
from libc.stdint cimport int64_t, uint32_t, uint64_t

cdef enum:
    WAITS_KEPT = 3


cdef struct Waits:                         # what a command has waited for: see waits.pyx
    uint64_t noted_ms                      # its time is accounted for up to here
    uint32_t[WAITS_KEPT] longest           # the longest first; 0: none
    uint32_t awaited                       # what it waits for now, if that is known in advance; else 0


@cython.final
cdef class Deadline:
    cdef readonly uint32_t timeout_ms      # of one attempt; that of a long job is raised when it is sent
    cdef uint32_t span_ms                  # for so long attempts may begin
    cdef int64_t began_ms, last_ms         # these times leave out the pauses of this node
    cdef int failures                      # attempts that have ended without a reply
    cdef Waits waits
    cpdef uint64_t remaining_ms(self, Roster roster) except? 0
    cpdef uint32_t wait_ms(self, Roster roster, Plan plan, uint32_t wanted_ms) except 0
    cpdef bint may_begin(self, Roster roster, Plan plan) except -1
    cpdef bint is_over(self, Roster roster, Plan plan) except -1
    cpdef int renew(self, Roster roster) except -1
    cpdef int extend(self, Roster roster, uint64_t work_ms) except -1
    cdef int allow_for_load(self, Roster roster, Plan plan) except -1


cpdef Deadline new_deadline(Roster roster, uint32_t timeout_ms, uint32_t read_timeout_ms=*)
