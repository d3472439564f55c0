from engine.entries.entry cimport Entry
from engine.memory.arena cimport Arena
from engine.memory.nodes cimport Legend, Node, Shard
from libc.stdint cimport uint32_t, uint64_t


cdef class Memtable:
    cdef Arena arena
    cdef Shard shards[256]
    cdef uint64_t* heads       # per first two key bytes: the newest Run, its room and use
    cdef uint64_t filled[1024]         # one bit per head that is not NULL
    cdef uint64_t table_bytes  # memory of the shards and heads
    cdef readonly uint64_t count       # keys
    cdef readonly uint64_t greatest_hlc, greatest_actor, least_hlc
    cdef readonly uint64_t unlogged_bytes      # that it has grown by patches, so the log does not show them
    cdef Legend legend
    cdef uint64_t pinned_sequence
    cdef readonly int pins
    cdef bint retired
    cdef int put(self, Node* node, const Entry* e, uint64_t hash, uint64_t sequence) except -1
    cdef Node* find(self, const char* key, uint32_t key_bytes, uint64_t hash) noexcept
    cdef bint lookup(self, const char* key, uint32_t key_bytes, uint64_t hash, Entry* out) noexcept
    cdef bint lookup_at(self, const char* key, uint32_t key_bytes, uint64_t hash,
                        uint64_t sequence, Entry* out) noexcept
    cdef void prefetch_slot(self, uint64_t hash) noexcept
    cdef Node* prefetch_node(self, uint64_t hash) noexcept
    cdef uint64_t bytes_used(self) noexcept
    cdef bint supersedes(self, const Entry* e, Node* node) noexcept
    cdef int insert(self, const Entry* e, uint64_t hash, uint64_t sequence) except -1
    cdef int grow(self, Shard* shard) except -1
    cdef int refer(self, Node* node, const char* key, uint32_t key_bytes) except -1
    cdef void pin(self, uint64_t sequence) noexcept
    cdef int unpin(self) except -1
    cdef int retire(self) except -1
    cdef void release(self) noexcept nogil
