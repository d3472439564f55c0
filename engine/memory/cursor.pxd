from engine.entries.cursor cimport Cursor
from engine.memory.memtable cimport Memtable
from engine.memory.nodes cimport Reference
from libc.stdint cimport uint32_t, uint64_t


cdef MemtableCursor walk(Memtable memtable, uint64_t sequence)


cdef class MemtableCursor(Cursor):
    cdef Memtable memtable
    cdef uint64_t sequence
    cdef int prefix            # the bucket that `sorted` holds, 65536: past the last
    cdef int last_prefix       # buckets behind it count as empty
    cdef Reference* sorted
    cdef uint32_t room, count, at
    cdef int load(self, int prefix) except -1 nogil
    cdef uint32_t place_of(self, const char* key, uint32_t key_bytes) noexcept nogil
    cdef bint show(self) noexcept nogil
    cdef int prefix_up_to(self, const char* key, uint32_t key_bytes) noexcept nogil
    cdef int filled_up_to(self, int prefix) noexcept nogil
    cdef int gather(self, uint64_t head) except -1 nogil
    cdef int settle(self) except -1 nogil
