"""Which keys of a cache this node has read lately: a Bloom filter in two generations.

A record has the time of its last write, but a read must not write. So it sets two bits of one word here. The
size does not depend on the number of keys, and a filter that is too small costs only hits. Each generation
has its own salt, so a cold key that shares its bits with hot ones is not protected for good.
"""

cimport cython
from libc.stdlib cimport calloc, free
from libc.string cimport memcpy, memset

cdef enum:
    KEYS_PER_WORD = 20                 # then about half of its bits are set

cdef uint64_t SALT_STEP = 0x9E3779B97F4A7C16       # even


@cython.final
cdef class RecentReads:
    """It takes at most `bytes_max`, which is at least 32."""

    def __cinit__(self, size_t bytes_max):
        self.shift = 64 - (int(bytes_max // 16).bit_length() - 1)
        self.size_bytes = <size_t>16 << (64 - self.shift)
        self.newer = Generation(<uint64_t*>calloc(self.size_bytes // 2, 1), SALT_STEP + 1)
        self.older = Generation(<uint64_t*>calloc(self.size_bytes // 2, 1), 1)
        if self.newer.words == NULL or self.older.words == NULL:
            raise MemoryError

    def __dealloc__(self):
        free(self.newer.words)
        free(self.older.words)

    def use_databases(self, bytes is_cache not None):
        """Note only the reads of physical databases whose byte, one of 256, is not 0."""
        assert len(is_cache) == sizeof(self.is_cache)
        memcpy(self.is_cache, <char*>is_cache, sizeof(self.is_cache))

    @property
    def is_full(self):
        return self.added >= KEYS_PER_WORD * (self.size_bytes // 16)

    def rotate(self):
        """Forget the older generation, and begin a new one."""
        self.newer, self.older = Generation(self.older.words, self.newer.salt + SALT_STEP), self.newer
        memset(self.newer.words, 0, self.size_bytes // 2)
        self.added = 0

    def ranks(self, bytes hashes not None):
        """Return a byte with the rank of each 64-bit hash. A greater one was read later."""
        cdef bytearray ranks = bytearray(len(hashes) // 8)
        cdef uint64_t hash
        cdef Py_ssize_t at
        for at in range(len(ranks)):
            memcpy(&hash, <char*>hashes + 8 * at, 8)
            ranks[at] = self.rank(hash)
        return bytes(ranks)

    cdef int rank(self, uint64_t hash) noexcept:
        if has(self.newer, self.shift, hash):
            return READ_LATELY
        return READ_EARLIER if has(self.older, self.shift, hash) else UNREAD


cdef inline bint has(Generation generation, int shift, uint64_t hash) noexcept:
    cdef uint64_t salted = hash * generation.salt
    return generation.words[salted >> shift] & bits_of(salted) == bits_of(salted)
