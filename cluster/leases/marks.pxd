from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    REPLICA_BITS = 8           # of a mark: who agreed
    BEATS_MAX = 1 << 24


cdef class Marks:
    cdef uint64_t* buckets
    cdef uint64_t seed
    cdef uint64_t of(self, const char* key, Py_ssize_t size) noexcept
    cdef int put(self, const char* key, Py_ssize_t size, uint32_t beat, uint32_t replicas) noexcept
    cdef void prefetch(self, const char* key, Py_ssize_t size) noexcept
    cdef int clear(self) noexcept
    cdef uint64_t tag_of(self, const char* key, Py_ssize_t size) noexcept


cdef inline uint32_t beat_of(uint64_t mark) noexcept:
    """When they agreed."""
    return mark >> REPLICA_BITS & (BEATS_MAX - 1)
