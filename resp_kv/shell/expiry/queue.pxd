cimport cython
from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    HASH_BITS = 20             # of a rank
    EARLIEST = 0               # the two heaps
    LATEST = 1

cdef struct Timer:             # followed by its stored key
    Timer* next                # in its bucket
    uint64_t hash
    uint64_t deadline_ms
    uint32_t place[2]          # in each heap
    uint32_t key_bytes

cdef struct Ranked:
    uint64_t rank              # inverted in the heap of the latest
    Timer* timer


cdef inline char* key_of(Timer* timer) noexcept nogil:
    return <char*>(timer + 1)


cdef inline uint64_t rank_of(uint64_t deadline_ms, uint64_t hash) noexcept nogil:
    """Return a number that orders keys by deadline, and those of one millisecond by their hash."""
    if deadline_ms >> (64 - HASH_BITS):
        return ~<uint64_t>0
    return deadline_ms << HASH_BITS | hash >> (64 - HASH_BITS)


cdef inline uint64_t last_rank_at(uint64_t time_ms) noexcept nogil:
    return rank_of(time_ms, ~<uint64_t>0)


@cython.final
cdef class DeadlineQueue:
    cdef Timer** buckets
    cdef uint64_t bucket_mask
    cdef Ranked* heaps[2]
    cdef readonly uint32_t count
    cdef readonly uint64_t bytes, bytes_max
    cdef public uint64_t limit
    cdef Timer* find(self, const char* key, uint32_t key_bytes, uint64_t hash) noexcept nogil
    cdef int add(self, const char* key, uint32_t key_bytes, uint64_t hash,
                 uint64_t deadline_ms) except -1 nogil
    cdef void move(self, Timer* timer, uint64_t rank) noexcept nogil
    cdef void remove(self, Timer* timer) noexcept nogil
