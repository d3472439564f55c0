"""When this node's clients last used the keys of a cache. Eviction goes by it (eviction/evictor.py).

A record has the time of its last write, but a read must not write. So a use sets four bytes here:

    entry = tick of the last use (22 bits) | tag, from the key's hash (10 bits)

The hash chooses a bucket of eight entries, and a new key replaces the oldest of them. So a table that is too
small keeps the most recently used keys, and the others count from their last write. Two keys of a bucket
seldom have the same tag, and then the colder one stays longer. Both cost only hits.

The table begins small, and is replaced by a larger one while it loses uses that still matter. An entry has
too little of its hash to be moved, so the table before stays for lookups.
"""

cimport cython
from cluster.storage.store cimport prefetch_line
from libc.stdlib cimport calloc, free
from libc.string cimport memcpy

cdef enum:
    WAYS = 8
    BUCKET_BYTES = 4 * WAYS
    LINE_BYTES = 64
    TAG_BITS = 10
    TAG_MASK = (1 << TAG_BITS) - 1
    TICK_MS = 64
    TICKS = 1 << (32 - TAG_BITS)       # three days
    FIRST_BUCKETS_MIN = 4096
    GROWTH = 4
    BUCKETS_PER_LOSS = 8               # with more losses, the table grows


@cython.final
cdef class RecentUses:
    """It notes nothing until `configure` is called."""

    def __dealloc__(self):
        free(self.table.memory)
        free(self.smaller.memory)

    def configure(self, bytes is_cache not None, size_t bytes_max):
        """Note only the uses of physical databases whose byte, one of 256, is not 0. Tables that exceed a
        new limit are forgotten."""
        assert len(is_cache) == sizeof(self.is_cache)
        self.bytes_max = bytes_max
        if not 0 < self.size_bytes <= bytes_max:
            begin_anew(self)
        memcpy(self.is_cache, <char*>is_cache, sizeof(self.is_cache))

    @property
    def size_bytes(self):
        return BUCKET_BYTES * (self.table.buckets + self.smaller.buckets)

    cdef void note(self, int database, const char* key, Py_ssize_t size, uint64_t now_ms) noexcept:
        """A client uses a key. Its entry is set a few uses later, so that none waits for memory."""
        if not self.is_cache[<uint8_t>database]:
            return
        cdef Use* delayed = &self.delayed[self.count % DELAYED]
        add(self, delayed[0])
        delayed[0] = Use(use_hash(database, key, size), now_ms)
        prefetch_line(bucket_of(&self.table, delayed.hash))
        self.count += 1

    def idle_times(self, bytes hashes not None, uint64_t now_ms):
        """Return for each 64-bit hash a 32-bit number: one more than the ms since its last use, or 0 if none
        is known. So nodes can compare their answers without comparing their clocks."""
        cdef bytearray times = bytearray(len(hashes) // 8 * 4)
        cdef uint64_t hash, used_ms
        cdef uint32_t idle_ms
        cdef Py_ssize_t at
        add_delayed(self)
        for at in range(len(hashes) // 8):
            memcpy(&hash, <char*>hashes + 8 * at, 8)
            used_ms = last_use_ms(&self.table, hash) or last_use_ms(&self.smaller, hash)
            if used_ms:
                idle_ms = <uint32_t>min(1 + now_ms - min(now_ms, used_ms), <uint64_t>0xFFFFFFFF)
                memcpy(<char*>times + 4 * at, &idle_ms, 4)
        return bytes(times)


cdef int begin_anew(RecentUses uses) except -1:
    """Choose the size from which growth ends just at the limit."""
    cdef uint64_t buckets = max(<size_t>1, uses.bytes_max // BUCKET_BYTES * GROWTH // (GROWTH + 1))
    while buckets >= GROWTH * FIRST_BUCKETS_MIN:
        buckets //= GROWTH
    cdef Table first = new_table(buckets, 0)
    if first.memory == NULL:
        raise MemoryError
    free(uses.table.memory)
    free(uses.smaller.memory)
    uses.table = first
    uses.smaller = Table(NULL, NULL, 0, 0)
    return 0


cdef void add_delayed(RecentUses uses) noexcept:
    cdef uint64_t count
    for count in range(uses.count, uses.count + DELAYED):
        add(uses, uses.delayed[count % DELAYED])
        uses.delayed[count % DELAYED].time_ms = 0


@cython.nonecheck(False)
cdef inline void add(RecentUses uses, Use use) noexcept:
    if not use.time_ms:
        return
    cdef Table* table = &uses.table
    if use.time_ms >= table.began_ms + (TICKS - 1) * TICK_MS:
        begin_later(table, use.time_ms)
    cdef uint32_t* bucket = bucket_of(table, use.hash)
    cdef uint32_t tag = use.hash & TAG_MASK
    cdef uint32_t entry = <uint32_t>(1 + (max(use.time_ms, table.began_ms) - table.began_ms) // TICK_MS)
    cdef int way, oldest = 0
    entry = entry << TAG_BITS | tag
    for way in range(WAYS):
        if bucket[way] & TAG_MASK == tag:
            bucket[way] = entry
            return
    for way in range(1, WAYS):
        if bucket[way] < bucket[oldest]:
            oldest = way
    uses.lost += time_of(table, bucket[oldest]) > uses.horizon_ms
    bucket[oldest] = entry
    if uses.lost * BUCKETS_PER_LOSS > table.buckets:
        grow(uses)


cdef void grow(RecentUses uses) noexcept:
    """Begin a larger table, if the limit and the memory allow it."""
    cdef uint64_t buckets = GROWTH * uses.table.buckets
    cdef Table larger
    uses.lost = 0
    if (buckets + uses.table.buckets) * BUCKET_BYTES <= uses.bytes_max:
        larger = new_table(buckets, uses.table.began_ms)
        if larger.memory != NULL:
            free(uses.smaller.memory)
            uses.smaller = uses.table
            uses.table = larger


cdef void begin_later(Table* table, uint64_t now_ms) noexcept:
    """The ticks have run out. Put `now_ms` in their middle, and let all earlier uses count as the first."""
    cdef uint64_t dropped = (now_ms - table.began_ms) // TICK_MS - TICKS // 2
    cdef uint64_t at, tick
    table.began_ms += dropped * TICK_MS
    for at in range(table.buckets * WAYS):
        if tick := table.entries[at] >> TAG_BITS:
            tick = max(tick, dropped + 1) - dropped
            table.entries[at] = <uint32_t>tick << TAG_BITS | table.entries[at] & TAG_MASK


cdef uint64_t last_use_ms(const Table* table, uint64_t hash) noexcept:
    """Return 0 for a key that the table does not know."""
    cdef const uint32_t* bucket
    cdef int way
    if table.buckets:
        bucket = bucket_of(table, hash)
        for way in range(WAYS):
            if bucket[way] & TAG_MASK == hash & TAG_MASK:
                return time_of(table, bucket[way])
    return 0


cdef inline uint64_t time_of(const Table* table, uint32_t entry) noexcept:
    """Return the end of an entry's tick, or 0 for an empty entry."""
    return table.began_ms + <uint64_t>(entry >> TAG_BITS) * TICK_MS if entry else 0


cdef inline uint32_t* bucket_of(const Table* table, uint64_t hash) noexcept:
    return table.entries + WAYS * ((hash >> 32) * table.buckets >> 32)


cdef Table new_table(uint64_t buckets, uint64_t began_ms) noexcept:
    """Its `memory` is NULL if there is none."""
    cdef void* memory = calloc(buckets * BUCKET_BYTES + LINE_BYTES, 1)
    return Table(<uint32_t*>((<size_t>memory | LINE_BYTES - 1) + 1), memory, buckets, began_ms)
