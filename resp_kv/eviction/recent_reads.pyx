"""Which keys of a cache this node has read lately: a Bloom filter in two generations.

A record has the time of its last write, but a read must not write. So it sets two bits of one word here. The
filter begins small, so that it stays in the processor's caches, and grows up to a limit. One that is too
small costs only hits. Each generation has its own salt, so a cold key that shares its bits with hot ones is
not protected for good.
"""

cimport cython
from libc.stdlib cimport calloc, free
from libc.string cimport memcpy

cdef enum:
    KEYS_PER_WORD = 20                 # then about half of its bits are set
    SPARSE_KEYS_PER_WORD = 4           # while the filter may grow
    FIRST_WORDS = 1 << 15
    GROWTH = 4

cdef uint64_t SALT_STEP = 0x9E3779B97F4A7C16       # even


@cython.final
cdef class RecentReads:
    """It takes at most `bytes_max`, which is at least 32."""

    def __cinit__(self, size_t bytes_max):
        self.bytes_max = bytes_max
        self.older = new_generation(2, 1)
        self.newer = new_generation(min(<size_t>FIRST_WORDS, bytes_max // 16), SALT_STEP + 1)

    def __dealloc__(self):
        free(self.newer.words)
        free(self.older.words)

    def use_databases(self, bytes is_cache not None):
        """Note only the reads of physical databases whose byte, one of 256, is not 0."""
        assert len(is_cache) == sizeof(self.is_cache)
        memcpy(self.is_cache, <char*>is_cache, sizeof(self.is_cache))

    @property
    def size_bytes(self):
        return 8 * (word_count(self.newer) + word_count(self.older))

    @property
    def is_full(self):
        cdef size_t words = word_count(self.newer)
        return self.added >= words * (SPARSE_KEYS_PER_WORD if 32 * words <= self.bytes_max else KEYS_PER_WORD)

    def rotate(self):
        """Forget the older generation, and begin a new one. That is larger if the last one has filled up."""
        cdef size_t words = word_count(self.newer) * (GROWTH if self.is_full else 1)
        cdef Generation empty = new_generation(min(words, self.bytes_max // 16), self.newer.salt + SALT_STEP)
        self.add_delayed()
        free(self.older.words)
        self.newer, self.older = empty, self.newer
        self.added = 0

    def ranks(self, bytes hashes not None):
        """Return a byte with the rank of each 64-bit hash. A greater one was read later."""
        cdef bytearray ranks = bytearray(len(hashes) // 8)
        cdef uint64_t hash
        cdef Py_ssize_t at
        self.add_delayed()
        for at in range(len(ranks)):
            memcpy(&hash, <char*>hashes + 8 * at, 8)
            ranks[at] = self.rank(hash)
        return bytes(ranks)

    cdef void add_delayed(self) noexcept:
        cdef int at
        for at in range(DELAYED):
            add(self, self.delayed[at])
            self.delayed[at] = 0

    cdef int rank(self, uint64_t hash) noexcept:
        if has(self.newer, hash):
            return READ_LATELY
        return READ_EARLIER if has(self.older, hash) else UNREAD


cdef inline bint has(Generation generation, uint64_t hash) noexcept:
    cdef uint64_t salted = hash * generation.salt
    return generation.words[salted >> generation.shift] & bits_of(salted) == bits_of(salted)


cdef inline size_t word_count(Generation generation) noexcept:
    return <size_t>1 << (64 - generation.shift)


cdef Generation new_generation(size_t words_max, uint64_t salt) except *:
    cdef Generation made = Generation(NULL, salt, 65 - int(words_max).bit_length())
    made.words = <uint64_t*>calloc(word_count(made), 8)
    if made.words == NULL:
        raise MemoryError
    return made
