from cluster.environment cimport Environment
from libc.stdint cimport uint32_t, uint64_t


cdef class WriteIntents:
    cdef Environment env
    cdef dict newer, older                 # stored key -> (member + 1, its end, the end of any other's)
    cdef uint64_t forget_ms                # when all of `older` have ended
    cdef uint64_t latest_ms                # when all of `newer` have
    cdef int note(self, bytes key, int member, uint32_t length_ms) except -1
    cdef int named(self, const char* key, Py_ssize_t key_bytes, int member, int named,
                   uint32_t* left_ms) except -1
    cdef int tick(self) except -1
