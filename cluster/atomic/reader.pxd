from cluster.atomic.view cimport View
from cluster.bus.deadline cimport Deadline
from cluster.requests.coordinator cimport Coordinator
from cluster.versions.state cimport State
from libc.stdint cimport uint8_t, uint32_t


cdef class KeyReader:
    cdef Coordinator coordinator
    cdef readonly View view
    cdef dict keys
    cdef int level
    cdef uint32_t timeout_ms
    cdef readonly Deadline deadline
    cdef uint8_t flags
    cdef dict staged                   # stored key -> what was staged when its read began
    cdef object shared_reads           # the node's SharedReads, or None if it reads only for itself
    cdef object then, error
    cdef int outstanding
    cdef object number                 # tells it from other readers of the same keys
    cdef bint not_begun
    cdef int read(self, list wanted, list copied, then) except -1


cdef State state_in(request)
