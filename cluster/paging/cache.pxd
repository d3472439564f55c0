from libc.stdint cimport int64_t


cdef class Cached:
    cdef int64_t weight                    # the memory that it is charged with; 0: it is not in the cache
    cdef bint is_used                      # since the cache last passed it
    cdef bint evict(self, bint between_commands) except -1


cdef class PageCache:
    cdef object entries
    cdef readonly int64_t bytes
    cdef public int64_t bytes_max, whole_bytes_max
    cdef int64_t trimmed_bytes             # `bytes` after the last `trim`
    cdef readonly list discarded           # [(weight, items), ...] that `trim` has yet to free
    cdef int64_t discarded_bytes
    cdef int discard(self, object items, int64_t weight) except -1
    cdef int charge(self, Cached entry, int64_t weight) except -1
    cdef int release(self, Cached entry) except -1
    cdef int make_room(self) except -1
    cdef bint trim(self) except -1
    cdef int evict_down_to(self, int64_t wanted_bytes, bint between_commands) except -1
