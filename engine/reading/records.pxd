from engine.entries.entry cimport Entry
from engine.reading.view cimport View
from engine.tables.cache cimport BlockCache
from engine.tables.loads cimport Loads
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t

cdef enum:
    CHUNK_BYTES = 64 << 10


cdef struct Cached:            # in front of a key, its value and, if TIMED, its deadline and annotation
    uint64_t hlc, actor
    uint16_t key_bytes, value_bytes
    uint16_t epoch             # of the cache, when it came
    uint8_t kind
    uint8_t flags


cdef class RecordCache:
    cdef BlockCache blocks
    cdef readonly uint64_t budget_bytes, used_bytes
    cdef readonly uint64_t hits, evictions
    cdef readonly uint64_t count           # that came and were not evicted, whether or not they still hold
    cdef uint64_t last_hash    # of the key of the last `lookup`
    cdef uint64_t* slots       # buckets of 8, a line each: 16 bits of the hash, 48 of a pointer
    cdef uint64_t mask         # of buckets
    cdef char** chunks         # in the order in which they were filled, `first` first
    cdef uint32_t* filled      # bytes of each
    cdef uint32_t chunk_count, chunks_max, first, last
    cdef uint16_t epoch
    cdef bint is_full          # a record has found no room since the last settle()
    cdef uint16_t* seen        # fingerprints of keys that were asked for lately, SEEN_EACH a bucket
    cdef size_t index_bytes(self) noexcept
    cdef bint find(self, const char* key, uint32_t key_bytes, uint64_t hash, Entry* out) noexcept
    cdef int add(self, const Entry* e, uint64_t hash) except -1
    cdef int drop(self, const char* key, uint32_t key_bytes, uint64_t hash) noexcept
    cdef int clear(self) noexcept
    cdef int settle(self, uint64_t retired_bytes_max) except -1
    cdef uint64_t* slot_of(self, Cached* record, uint64_t hash) noexcept
    cdef int lookup(self, View view, const char* key, uint32_t key_bytes, Entry* out, Loads loads) except -1
    cdef void prefetch(self, View view, const uint64_t* hashes, int count) noexcept
    cdef void prefetch_cached(self, uint64_t hash) noexcept
    cdef Cached* at(self, const char* key, uint32_t key_bytes, uint64_t hash, uint64_t** slot) noexcept
    cdef Cached* room_for(self, uint32_t bytes) except? NULL
    cdef uint16_t* fingerprint_of(self, uint64_t hash) noexcept
    cdef bint was_seen(self, uint64_t hash) noexcept
    cdef int refer(self, Cached* record, uint64_t hash) noexcept
    cdef int go_around(self) noexcept
