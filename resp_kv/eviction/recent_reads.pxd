cimport cython
from cluster.placement.keys cimport DATABASE_AT, SLOTS
from cluster.storage.store cimport prefetch_line
from libc.stdint cimport uint8_t, uint64_t


cdef enum:                             # ranks
    UNREAD, READ_EARLIER, READ_LATELY


cdef enum:
    DELAYED = 8                        # reads whose words are on their way from memory


cdef struct Generation:
    uint64_t* words
    uint64_t salt                      # odd
    int shift                          # of a salted hash, to get the index of its word


@cython.final
cdef class RecentReads:
    cdef Generation newer, older
    cdef public size_t bytes_max       # of both generations. A change counts from the next rotation on
    cdef uint64_t added                # keys that have set a bit of the newer generation
    cdef uint64_t count                # of reads
    cdef uint64_t[DELAYED] delayed     # the salted hashes of the last ones, or 0
    cdef uint8_t[256] is_cache         # by physical database
    cdef void add_delayed(self) noexcept
    cdef int rank(self, uint64_t hash) noexcept


cdef inline uint64_t bits_of(uint64_t salted) noexcept:
    return <uint64_t>1 << (salted >> 20 & 63) | <uint64_t>1 << (salted >> 26 & 63)


@cython.nonecheck(False)
cdef inline void note_read(RecentReads reads, const char* stored, uint64_t hash) noexcept:
    """A lookup has found a value under a stored key with this hash. Its bits are set a few reads later,
    so that no read waits for a word of a large filter."""
    if <uint8_t>stored[0] >= SLOTS >> 8 or not reads.is_cache[<uint8_t>stored[DATABASE_AT]]:
        return
    cdef uint64_t salted = hash * reads.newer.salt
    cdef uint64_t* delayed = &reads.delayed[reads.count & (DELAYED - 1)]
    prefetch_line(reads.newer.words + (salted >> reads.newer.shift))
    add(reads, delayed[0])
    delayed[0] = salted
    reads.count += 1


@cython.nonecheck(False)
cdef inline void add(RecentReads reads, uint64_t salted) noexcept:
    cdef uint64_t* word = reads.newer.words + (salted >> reads.newer.shift)
    cdef uint64_t bits = bits_of(salted)
    if word[0] & bits != bits:
        word[0] |= bits
        reads.added += 1
