from cluster.storage.shared cimport Shared
from libc.stdint cimport uint64_t
from resp_kv.node.traffic cimport Traffic


cdef class Atomicity:
    cdef Shared shared
    cdef Traffic traffic
    cdef object postponed
    cdef list files                        # (save, undo) of each change to a file beside the data
    cdef uint64_t began_hlc
    cdef public object refusal             # the text of a WriteRefused in which `commit` shall end, or None
    cpdef bint is_open(self) noexcept
    cpdef int begin(self) except -1
    cpdef int commit(self) except -1
