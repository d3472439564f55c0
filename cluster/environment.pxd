from cluster.storage.store cimport Store
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint64_t


cdef class AnswerGate:
    cdef bint holds(self, object link, bytes frame) except -1


cdef class Environment:
    cdef public Clock clock
    cdef public Store store
    cdef public object random
    cdef readonly object round_trips, timers            # see cluster/timing
    cdef object waiters                     # callbacks, oldest first
    cdef public uint64_t monotonic_ms       # of this turn, kept up to date by whoever runs the node
    cdef readonly str broken_invariant      # why the node has halted, or None
    cdef public object when_halted          # a callback, or None
    cdef AnswerGate gate
    cdef public uint64_t sync_usec          # that a sync of the log usually takes, as of this turn
    cdef bint send(self, int member, bytes frame) except -1
    cdef bint send_soon(self, int member, bytes frame) except -1
    cdef int answer(self, object link, bytes frame) except -1
    cdef int put_answer(self, object link, bytes frame) except -1
    cpdef uint64_t steady_ms(self)
