"""Of two million keys that were read or written last: which replicas had nothing that this node has not,
and when. (leases.pyx says what follows from it.)

    mark   =  half of the key's tag u32 | beat, 24 bits | replicas, a bit each

A key that is forgotten, or that has to give way to another one, is read from a quorum once more. Two keys
with the same tag would be taken for each other: one in 2^51, and nobody outside can tell which.
"""

from cluster.storage.store cimport prefetch_line
from libc.string cimport memcpy, memset
from posix.mman cimport MAP_ANONYMOUS, MAP_FAILED, MAP_PRIVATE, PROT_READ, PROT_WRITE, mmap, munmap

cdef enum:
    BUCKETS = 1 << 19
    EACH = 4                   # so a bucket is half a line of the processor's cache
    BYTES = BUCKETS * EACH * 8         # as they are written to

cdef uint64_t MIXED = 0x9E3779B97F4A7C15


cdef class Marks:
    def __cinit__(self, uint64_t seed):
        self.seed = seed
        self.buckets = <uint64_t*>mmap(NULL, BYTES, PROT_READ | PROT_WRITE,
                                       MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        if <void*>self.buckets == MAP_FAILED:
            self.buckets = NULL
            raise MemoryError

    def __dealloc__(self):
        if self.buckets != NULL:
            munmap(self.buckets, BYTES)

    cdef uint64_t of(self, const char* key, Py_ssize_t size) noexcept:
        """0: there is none."""
        cdef uint64_t tag = self.tag_of(key, size)
        cdef uint64_t* bucket = &self.buckets[(tag & (BUCKETS - 1)) * EACH]
        cdef int i
        for i in range(EACH):
            if bucket[i] >> 32 == tag >> 32:
                return bucket[i]
        return 0

    cdef int put(self, const char* key, Py_ssize_t size, uint32_t beat, uint32_t replicas) noexcept:
        """Maybe in place of another key's: the oldest."""
        cdef uint64_t tag = self.tag_of(key, size)
        cdef uint64_t* bucket = &self.buckets[(tag & (BUCKETS - 1)) * EACH]
        cdef int i, at = tag >> 40 & (EACH - 1)
        for i in range(EACH):
            if bucket[i] >> 32 == tag >> 32:
                at = i
                break
            if <uint32_t>bucket[i] < <uint32_t>bucket[at]:
                at = i
        bucket[at] = tag >> 32 << 32 | <uint64_t>beat << REPLICA_BITS | replicas
        return 0

    cdef void prefetch(self, const char* key, Py_ssize_t size) noexcept:
        """Its mark is asked for, or put, in a moment."""
        prefetch_line(&self.buckets[(self.tag_of(key, size) & (BUCKETS - 1)) * EACH])

    cdef int clear(self) noexcept:
        memset(self.buckets, 0, BYTES)
        return 0

    cdef uint64_t tag_of(self, const char* key, Py_ssize_t size) noexcept:
        """Never 0."""
        cdef uint64_t tag = self.seed ^ <uint64_t>size, word
        while size >= 8:
            memcpy(&word, key, 8)
            tag = (tag ^ word) * MIXED
            tag ^= tag >> 32
            key += 8
            size -= 8
        word = 0
        memcpy(&word, key, size)
        tag = (tag ^ word) * MIXED
        tag ^= tag >> 29
        tag *= MIXED
        return (tag ^ tag >> 32) | <uint64_t>1 << 62
