from cluster.placement.keys cimport KIND_BYTES
from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    COVERS_MAX = 64


cdef class Liveness:
    cdef uint64_t line_hlc
    cdef bint is_large
    cdef char[KIND_BYTES] kind             # tag and generation
    cdef int count
    cdef uint64_t[COVERS_MAX] nodes, hlcs
    cdef int use_head(self, const Row* row, uint64_t line_hlc) except -1
    cdef bint names(self, const char* key) noexcept nogil
    cdef int is_purged(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil
