cimport cython
from cluster.bus.defaults cimport Defaults
from cluster.environment cimport AnswerGate, Environment
from cluster.requests.write cimport StampedRequest
from libc.stdint cimport uint32_t, uint64_t


@cython.final
cdef class Turn:
    cdef uint64_t position                 # up to which the log was written at its end
    cdef uint64_t ended_ms
    cdef Py_ssize_t waiter_count
    cdef list requests                     # (request, its stamp)
    cdef list counted                      # requests that did not wait, and are `unsynced` at this node
    cdef list callbacks
    cdef list answers                      # (link, frame)


cdef class Commits(AnswerGate):
    cdef Defaults defaults
    cdef Environment env
    cdef list uncommitted, callbacks, promises, confirmations      # of this turn
    cdef object unsynced                   # the Turns, oldest first
    cdef uint64_t synced_position
    cdef readonly uint64_t wanted_position     # up to which somebody waits for a sync
    cdef uint64_t waiter_count             # of all who have waited so far
    cdef bint is_timed                     # `sync_overdue` will be called
    cdef uint64_t lags_until_ms            # other nodes have synced much sooner than this one
    cdef public object repairer
    cdef int add(self, StampedRequest request) except -1
    cdef int refused(self, StampedRequest request) except -1
    cpdef after_sync(self, callback)
    cdef int confirm_after_sync(self, object link, uint64_t request, int count, uint32_t since) except -1
    cpdef bint has_uncommitted(self) except -1
    cpdef committed(self, uint64_t position, uint64_t synced_position)
    cpdef synced(self, uint64_t position)
    cdef Turn take_turn(self, uint64_t position, list requests)
    cdef int queue(self, Turn turn) except -1
    cdef int release(self, Turn turn) except -1
    cdef int send(self, list answers) except -1
    cdef count(self, list requests)
