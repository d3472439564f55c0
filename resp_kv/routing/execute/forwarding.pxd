from cluster.atomic.execution cimport Execution
from cluster.commits.leader cimport Leader
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.request cimport Sink
from libc.stdint cimport uint64_t
from resp_kv.routing.execute.job cimport Job


cdef class RoutedJob(Sink):
    cdef object router, node, then
    cdef Coordinator coordinator
    cdef Job job
    cdef Plan plan
    cdef int member                    # who runs it
    cdef bint was_declined             # by the one before that
    cdef bint is_unlogged              # it only reads, and full disks let no leader be elected
    cdef uint64_t began_ms
    cdef Execution execution           # while it runs here
    cdef int start(self) except -1
    cpdef int answer(self, reply, error) except -1
    cdef int choose(self) except -2
    cdef bint hand_over(self) except -1
    cdef int chase(self) except -1
    cdef bint try_next(self) except -1
    cdef int run_here(self, locked, is_wanted=*) except -1
    cdef Leader leader_of_job(self)
    cdef int redirect(self, int member) except -1
    cdef int failed(self, Execution execution, error) except -1


cdef class IncomingJob(RoutedJob):
    cdef object link
    cdef dict header
    cdef bytes key, body
    cdef uint64_t request_id, due_ms
