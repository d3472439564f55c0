cimport cython
from cluster.placement.keys cimport DATABASE_AT, SLOTS
from libc.stdint cimport uint8_t, uint64_t


cdef enum:                             # ranks
    UNREAD, READ_EARLIER, READ_LATELY


cdef struct Generation:
    uint64_t* words
    uint64_t salt                      # odd


@cython.final
cdef class RecentReads:
    cdef Generation newer, older
    cdef int shift                     # of a salted hash, to get the index of its word
    cdef readonly size_t size_bytes
    cdef uint64_t added                # keys that have set a bit of the newer generation
    cdef uint8_t[256] is_cache         # by physical database
    cdef int rank(self, uint64_t hash) noexcept


cdef inline uint64_t bits_of(uint64_t salted) noexcept:
    return <uint64_t>1 << (salted >> 20 & 63) | <uint64_t>1 << (salted >> 26 & 63)


@cython.nonecheck(False)
cdef inline void note_read(RecentReads reads, const char* stored, uint64_t hash) noexcept:
    """A lookup has found a value under a stored key with this hash."""
    if <uint8_t>stored[0] >= SLOTS >> 8 or not reads.is_cache[<uint8_t>stored[DATABASE_AT]]:
        return
    cdef uint64_t salted = hash * reads.newer.salt
    cdef uint64_t* word = reads.newer.words + (salted >> reads.shift)
    cdef uint64_t bits = bits_of(salted)
    if word[0] & bits != bits:
        word[0] |= bits
        reads.added += 1
