from cluster.bus.deadline cimport Deadline
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.placement.keys cimport DATABASE_AT, owner_of
from cluster.quorum.plan cimport Plan
from cluster.quorum.tally cimport Tally
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t

cdef enum:
    OTHER_TYPE = -1            # of a value that is no string


cdef class Sink:
    cdef public Deadline deadline          # of its command; None: its request is all of that
    cdef readonly uint64_t write_id        # of a blind write, once it has begun
    cdef public uint64_t follows_id        # that of its client's earlier write of the key, if under way
    cdef int done(self, Request request) except -1
    cdef int consulted(self, const char* value, Py_ssize_t size) except -1
    cdef int not_consulted(self) except -1


cdef class Course:
    cdef int receive(self, Request request, int position, const Frame* frame) except -1
    cdef int receive_outside(self, Request request, int member, const Frame* frame) except -1
    cdef int outsider_lost(self, Request request, int member) except -1
    cdef int judge(self, Request request) except -1
    cdef int begin_again(self, Request request) except -1
    cdef int hedge(self, Request request) except -1
    cdef uint32_t send_short(self, Request request, uint32_t positions) except? 0
    cdef int target_lost(self, Request request) except -1
    cdef object give_up(self, Request request)
    cdef int ended(self, Request request) except -1


cdef class Request:
    cdef readonly uint64_t id
    cdef Course course                     # what happens to it next
    cdef Sink sink                         # None once it is told
    cdef readonly bytes key                # stored key; of several: the first
    cdef readonly Plan plan
    cdef readonly Tally tally
    cdef readonly uint16_t level
    cdef readonly uint8_t flags
    cdef readonly int target               # the member that does it for this node, -1: this node itself
    cdef readonly int result
    cdef readonly object text              # its Failure; while it is open, a replica's complaint
    # its time
    cdef readonly Deadline deadline
    cdef readonly uint32_t timeout_ms
    cdef readonly uint64_t began_ms, expires_ms
    cdef bint hedgeable                    # `hedge` it if it takes unusually long
    cdef bint is_old                       # that time has come, or gone
    cdef readonly uint32_t distance_ms     # the round trips that its answer takes; 0 among near nodes
    # its place in the queue of time-outs
    cdef Request earlier, later
    cdef Queue queue
    cdef bint is_blocked(self) noexcept
    cdef int unblock(self, Environment env) except -1
    cdef Py_ssize_t value_bytes(self) except -1


cdef class Queue:
    cdef Request first, last
    cdef Request young                     # the oldest that is not old yet
    cdef int append(self, Request request) except -1
    cdef int remove(self, Request request) except -1


cdef inline int database_in(Request request) except -1:
    """Return the physical database of a read or a write, or 0 if its key names only a slot."""
    if PyBytes_GET_SIZE(request.key) <= DATABASE_AT:
        return 0
    return owner_of(<uint8_t>PyBytes_AS_STRING(request.key)[DATABASE_AT])
