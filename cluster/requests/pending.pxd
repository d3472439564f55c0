from cluster.bus.defaults cimport Defaults
from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.quorum.plan cimport Plan
from cluster.requests.request cimport Course, Queue, Request, Sink
from cluster.requests.write cimport StampedRequest
from cluster.settling.own_stamps cimport Ending, OwnStamps
from libc.stdint cimport uint32_t, uint64_t


cdef class Requests:
    cdef readonly Environment env
    cdef readonly Roster roster
    cdef Defaults defaults
    cdef readonly object behind              # what waits for a newer document
    cdef readonly OwnStamps stamps
    cdef list recent                         # requests under way, by the last bits of their number
    cdef dict displaced                      # by their number: those whose place a later one has taken
    cdef readonly Py_ssize_t under_way
    cdef Queue last_queue                    # most have the same time-out
    cdef uint32_t last_timeout_ms
    cdef dict queues                         # time-out -> Queue
    cdef readonly uint64_t next_id
    cdef object late                         # answered requests of which a lost member leaves no more
    cdef object slow                         # old Requests to hedge, the oldest first
    cdef list distant                        # the same with a distance: a heap of (due ms, number)
    cdef readonly double usual_ms            # running estimate of the 99th percentile of reads ...
    cdef readonly double far_usual_ms        # ... and of those that are far
    cdef readonly uint64_t timeouts, no_quorums
    cdef public uint64_t hedges
    cdef int add(self, Request request, Course course, Plan plan, Sink sink, int level,
                 uint32_t timeout_ms) except -1
    cdef Request find(self, uint64_t number)
    cdef void prefetch(self, uint64_t number) noexcept
    cdef int await_timeout(self, Request request) except -1
    cdef int await_expiry(self, Request request, uint32_t wait_ms) except -1
    cdef int await_hedge(self, Request request) except -1
    cdef int grow_old(self, Queue queue, uint64_t born_ms) except -1
    cdef int finish(self, Request request, int result, object text) except -1
    cdef int end_stamp(self, StampedRequest request, Ending ending) except -1
    cdef int abandon_stamp(self, StampedRequest request) except -1
    cdef int end_halted(self, Request request) except -1
    cdef int forget(self, Request request) except -1
    cdef int receive(self, int member, const Frame* frame) except -1
    cdef int outrun(self, Request request) except -1
    cdef bint waits_for_company(self, Request request) except -1
    cdef int begin_again(self, Request request) except -1
    cdef int learn_usual(self, Request request) noexcept
