"""The record cache: what was read from tables lately, as single records in front of them.

A point read that finds everything in the block cache still asks the filters of some tables, and searches in a
block of one. Here it is one bucket and one record.

    slots[hash] --> Cached | key | value        in chunks of 64 KB, the oldest of which gives way

**A key that is in a memtable is not here.** Who puts one into a memtable drops it here (Engine.add). So
flushes and compactions, which change nothing of what a key says, need not know of the cache, and an older
version that comes late is found beside the newer one in the tables, as ever. A range delete ends all of it:
records know the epoch of the cache in which they came.

Who was asked for again since the hand passed stays when its chunk is emptied. When there is no room a key
comes in only if it was asked for before: so a walk over all keys pushes out nothing.

What is found is lent until the next commit, like a block's bytes. So chunks are emptied in `settle` alone,
which is called where that ends; until then a record that has no room is not kept.

The block cache pays for it: its budget is smaller by what the records and their index take, up to half.
"""

from engine.coding.murmur cimport key_hash
from engine.coding.prefetch cimport prefetch_line, prefetch_record
from engine.entries.entry cimport FOUND, Entry
from engine.memory.nodes cimport BRIEF, Node
from libc.stdlib cimport calloc, free, malloc
from libc.string cimport memcmp, memcpy, memmove, memset
from posix.mman cimport MAP_ANONYMOUS, MAP_FAILED, MAP_PRIVATE, PROT_READ, PROT_WRITE, mmap, munmap

cdef enum:
    SLOTS_EACH = 8
    SEEN_EACH = 4              # about as many fingerprints as records
    BYTES_A_SLOT = 128         # a record and its slot, on the average
    RECORD_BYTES_MAX = 8 << 10
    CHUNKS_MIN = 8             # fewer are not worth their index
    KEPT_BYTES_MAX = CHUNK_BYTES - RECORD_BYTES_MAX    # so that any record fits afterwards
    TAG_AT = 48
    PREFETCH_MAX = 16          # keys at a time
    TIMES_BYTES = 16
    STALE_CHUNKS_MIN = 64      # fewer are not worth releasing
    SAMPLED_CHUNKS = 8

cdef enum:                     # flags of a record
    USED = 1                   # since the hand has passed
    TIMED = 2

cdef double STALE_SHARE = 0.25
cdef uint64_t POINTER = (<uint64_t>1 << TAG_AT) - 1
cdef uint64_t BUDGET_BYTES_MAX = <uint64_t>64 << 30       # the index for all of it is reserved at the start


cdef class RecordCache:
    """Of half of what the `blocks` may use. Used on the event-loop thread only."""

    def __cinit__(self, BlockCache blocks not None):
        cdef uint64_t buckets = 1
        self.blocks, self.budget_bytes = blocks, min(blocks.budget_bytes // 2, BUDGET_BYTES_MAX)
        while buckets * SLOTS_EACH * BYTES_A_SLOT < self.budget_bytes:
            buckets *= 2
        self.mask = buckets - 1
        self.chunks_max = <uint32_t>(
            (self.budget_bytes - min(self.budget_bytes, self.index_bytes())) // CHUNK_BYTES)
        if self.chunks_max < CHUNKS_MIN:
            self.chunks_max = 0
            return
        self.slots = <uint64_t*>mmap(NULL, self.index_bytes(), PROT_READ | PROT_WRITE,
                                     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        if <void*>self.slots == MAP_FAILED:
            self.slots, self.chunks_max = NULL, 0      # a budget beyond this machine: blocks have all of it
            return
        self.seen = <uint16_t*>(self.slots + buckets * SLOTS_EACH)
        self.chunks = <char**>calloc(self.chunks_max, sizeof(char*))
        self.filled = <uint32_t*>calloc(self.chunks_max, sizeof(uint32_t))
        if self.chunks == NULL or self.filled == NULL:
            raise MemoryError

    def __dealloc__(self):
        cdef uint32_t i
        for i in range(self.chunk_count):
            free(self.chunks[i])
        if self.slots != NULL:
            munmap(self.slots, self.index_bytes())
        free(self.chunks)
        free(self.filled)

    cdef size_t index_bytes(self) noexcept:
        """Of slots and fingerprints; they take no memory before the first record, and are paid for then."""
        return (self.mask + 1) * (SLOTS_EACH * sizeof(uint64_t) + SEEN_EACH * sizeof(uint16_t))

    cdef int lookup(self, View view, const char* key, uint32_t key_bytes, Entry* out, Loads loads) except -1:
        """ABSENT, FOUND (`out` is borrowed; a tombstone is FOUND too) or NEEDS_DISK: `loads` has noted what
        is missing."""
        cdef uint64_t hash = key_hash(key, key_bytes)
        cdef bint found = view.lookup_memory(key, key_bytes, hash, out)
        cdef int answer
        self.last_hash = hash
        if not found and self.count and self.find(key, key_bytes, hash, out):
            return FOUND
        answer = view.lookup_tables(key, key_bytes, hash, out, found, loads)
        if answer == FOUND and not found:
            self.add(out, hash)
        return answer

    cdef void prefetch(self, View view, const uint64_t* hashes, int count) noexcept:
        """Keys with these hashes are about to be looked up or written. Each would wait for memory two or
        three times: slot, node, version. So they all wait together. Nothing is changed."""
        cdef Node* nodes[PREFETCH_MAX]
        cdef int i
        count = min(count, PREFETCH_MAX)
        for i in range(count):
            view.active.prefetch_slot(hashes[i])
            if view.sealed is not None:
                view.sealed.prefetch_slot(hashes[i])
            if self.count:
                prefetch_line(&self.slots[(hashes[i] & self.mask) * SLOTS_EACH])
        if count == 1:             # it has nothing to wait with, so the caller works on meanwhile
            return
        for i in range(count):
            nodes[i] = view.active.prefetch_node(hashes[i])
            if nodes[i] == NULL and view.sealed is not None:
                nodes[i] = view.sealed.prefetch_node(hashes[i])
            if nodes[i] == NULL and self.count:
                self.prefetch_cached(hashes[i])
        for i in range(count):
            if nodes[i] != NULL and not nodes[i].version & BRIEF:
                prefetch_record(<void*>nodes[i].version)

    # -- one key ------------------------------------------------------------------------------

    cdef Cached* at(self, const char* key, uint32_t key_bytes, uint64_t hash, uint64_t** slot) noexcept:
        """The record of a key and its slot, or NULL."""
        cdef uint64_t* bucket = &self.slots[(hash & self.mask) * SLOTS_EACH]
        cdef Cached* record
        cdef int i
        for i in range(SLOTS_EACH):
            if bucket[i] and bucket[i] >> TAG_AT == hash >> TAG_AT:
                record = <Cached*>(bucket[i] & POINTER)
                if record.epoch == self.epoch and record.key_bytes == key_bytes and (
                        memcmp(key_of(record), key, key_bytes) == 0):
                    slot[0] = &bucket[i]
                    return record
        return NULL

    cdef void prefetch_cached(self, uint64_t hash) noexcept:
        """Its record, or what `add` will ask."""
        cdef uint64_t* bucket = &self.slots[(hash & self.mask) * SLOTS_EACH]
        cdef int i
        for i in range(SLOTS_EACH):
            if bucket[i] >> TAG_AT == hash >> TAG_AT:
                prefetch_record(<void*>(bucket[i] & POINTER))
                return
        prefetch_line(self.fingerprint_of(hash))

    cdef bint find(self, const char* key, uint32_t key_bytes, uint64_t hash, Entry* out) noexcept:
        """Whether it is here; `out` is lent until the next settle()."""
        cdef uint64_t* slot = NULL
        cdef Cached* record = self.at(key, key_bytes, hash, &slot)
        if record == NULL:
            return False
        record.flags |= USED
        self.hits += 1
        out.key, out.key_bytes = key_of(record), key_bytes
        out.value, out.value_bytes = out.key + key_bytes, record.value_bytes
        out.hlc, out.actor, out.kind = record.hlc, record.actor, record.kind
        out.deadline_ms = out.annotation = 0
        if record.flags & TIMED:
            memcpy(&out.deadline_ms, out.value + out.value_bytes, 8)
            memcpy(&out.annotation, out.value + out.value_bytes + 8, 8)
        return True

    cdef int drop(self, const char* key, uint32_t key_bytes, uint64_t hash) noexcept:
        """It has come into a memtable."""
        cdef uint64_t* slot = NULL
        if self.count and self.at(key, key_bytes, hash, &slot) != NULL:
            slot[0] = 0
        return 0

    cdef int add(self, const Entry* e, uint64_t hash) except -1:
        """What the tables have said of a key that is in no memtable."""
        cdef bint is_timed = e.deadline_ms != 0 or e.annotation != 0
        cdef uint64_t size = room_of(e.key_bytes, e.value_bytes, is_timed)
        cdef Cached* record
        if self.chunks_max == 0 or size > RECORD_BYTES_MAX or (
                self.chunk_count == self.chunks_max and not self.was_seen(hash)):
            return 0
        record = self.room_for(<uint32_t>size)
        if record == NULL:
            return 0
        record.epoch, record.flags = self.epoch, TIMED if is_timed else 0
        record.hlc, record.actor, record.kind = e.hlc, e.actor, e.kind
        record.key_bytes, record.value_bytes = <uint16_t>e.key_bytes, <uint16_t>e.value_bytes
        memcpy(key_of(record), e.key, e.key_bytes)
        memcpy(key_of(record) + e.key_bytes, e.value, e.value_bytes)
        if is_timed:
            memcpy(key_of(record) + e.key_bytes + e.value_bytes, &e.deadline_ms, 8)
            memcpy(key_of(record) + e.key_bytes + e.value_bytes + 8, &e.annotation, 8)
        self.count += 1
        return self.refer(record, hash)

    cdef uint16_t* fingerprint_of(self, uint64_t hash) noexcept:
        return &self.seen[(hash & self.mask) * SEEN_EACH + (hash >> TAG_AT & (SEEN_EACH - 1))]

    cdef bint was_seen(self, uint64_t hash) noexcept:
        """Whether it was asked for before, lately."""
        cdef uint16_t* seen = self.fingerprint_of(hash)
        cdef uint16_t mark = <uint16_t>(hash >> 32) | 1
        if seen[0] == mark:
            return True
        seen[0] = mark
        return False

    cdef int refer(self, Cached* record, uint64_t hash) noexcept:
        """Give a record its slot: a free one, that of something outdated, or of what nobody has used."""
        cdef uint64_t* bucket = &self.slots[(hash & self.mask) * SLOTS_EACH]
        cdef int chosen = free_in(bucket)
        if chosen < 0:
            chosen = least_used_in(bucket, self.epoch, hash >> 40 & (SLOTS_EACH - 1))
        bucket[chosen] = hash >> TAG_AT << TAG_AT | <uint64_t>record
        return 0

    # -- room ---------------------------------------------------------------------------------

    cdef Cached* room_for(self, uint32_t bytes) except? NULL:
        """In the newest chunk, or a new one; NULL: there is none before the next settle()."""
        cdef Cached* record
        cdef uint64_t cost
        if self.chunk_count == 0 or self.filled[self.last] + bytes > CHUNK_BYTES:
            if self.chunk_count == self.chunks_max:
                self.is_full = True
                return NULL
            self.chunks[self.chunk_count] = <char*>malloc(CHUNK_BYTES)
            if self.chunks[self.chunk_count] == NULL:
                raise MemoryError
            cost = CHUNK_BYTES + (0 if self.chunk_count else self.index_bytes())
            self.last = self.chunk_count
            self.chunk_count += 1
            self.used_bytes += cost
            self.blocks.budget_bytes -= cost
        record = <Cached*>(self.chunks[self.last] + self.filled[self.last])
        self.filled[self.last] += bytes
        return record

    cdef int clear(self) noexcept:
        """Nothing of it holds any more. (What is lent stays where it is.)"""
        self.epoch += 1
        if self.epoch == 0 and self.slots != NULL:
            memset(self.slots, 0, self.index_bytes())
        return 0

    cdef int settle(self, uint64_t retired_bytes_max) except -1:
        """Nothing is lent any more, by either cache: make room, if some was missing. So much that blocks have
        left may stay for a while."""
        if self.is_full:
            self.is_full = False
            self.go_around()
        if self.blocks.retired_bytes > retired_bytes_max or self.blocks.crowding or (
                self.blocks.used_bytes > self.blocks.budget_bytes):
            self.blocks.crowding = True        # (so that it keeps to its budget)
            self.blocks.release()
        return 0

    def release_if_stale(self):
        """Give all memory back if few records still hold, as when a queue's items are read and then deleted.
        Call it where nothing is lent."""
        cdef uint32_t i
        if self.chunk_count < STALE_CHUNKS_MIN or self.share_in_use() >= STALE_SHARE:
            return
        for i in range(self.chunk_count):
            free(self.chunks[i])
            self.filled[i] = 0
        memset(self.slots, 0, self.index_bytes())
        self.blocks.budget_bytes += self.used_bytes
        self.used_bytes = self.count = self.chunk_count = self.first = self.last = 0
        self.is_full = False

    def share_in_use(self):
        """Return the share of the bytes that lookups can still find, judged by some of the chunks."""
        cdef uint64_t seen = 0, found = 0, room, at
        cdef uint32_t i
        cdef Cached* record
        for i in range(0, self.chunk_count, 1 + self.chunk_count // SAMPLED_CHUNKS):
            at = 0
            while at < self.filled[i]:
                record = <Cached*>(self.chunks[i] + at)
                room = room_of(record.key_bytes, record.value_bytes, record.flags & TIMED)
                if record.epoch == self.epoch and self.slot_of(
                        record, key_hash(key_of(record), record.key_bytes)) != NULL:
                    found += room
                at += room
            seen += at
        return <double>found / max(seen, <uint64_t>1)

    cdef uint64_t* slot_of(self, Cached* record, uint64_t hash) noexcept:
        """Which refers to just this place in memory, or NULL."""
        cdef uint64_t* bucket = &self.slots[(hash & self.mask) * SLOTS_EACH]
        cdef int i
        for i in range(SLOTS_EACH):
            if bucket[i] & POINTER == <uint64_t>record:
                return &bucket[i]
        return NULL

    cdef int go_around(self) noexcept:
        """Empty the oldest chunk, but for what was used, up to KEPT_BYTES_MAX. It is the newest then."""
        cdef char* chunk = self.chunks[self.first]
        cdef uint32_t at = 0, kept = 0, room
        cdef uint64_t hash
        cdef uint64_t* slot
        cdef Cached* record
        while at < self.filled[self.first]:
            record = <Cached*>(chunk + at)
            room = <uint32_t>room_of(record.key_bytes, record.value_bytes, record.flags & TIMED)
            at += room
            hash = key_hash(key_of(record), record.key_bytes)
            slot = self.slot_of(record, hash)
            if slot == NULL:
                self.count -= 1                # another one has its place, or it is in a memtable
                continue
            if not record.flags & USED or record.epoch != self.epoch or kept + room > KEPT_BYTES_MAX:
                slot[0] = 0
                self.count -= 1
                self.evictions += 1
                continue
            record.flags &= ~USED
            slot[0] = hash >> TAG_AT << TAG_AT | <uint64_t>(chunk + kept)
            memmove(chunk + kept, record, room)
            kept += room
        self.filled[self.first] = kept
        self.last = self.first
        self.first = (self.first + 1) % self.chunk_count
        return 0


cdef inline char* key_of(Cached* record) noexcept:
    return <char*>record + sizeof(Cached)


cdef inline uint64_t room_of(uint64_t key_bytes, uint64_t value_bytes, bint is_timed) noexcept:
    """Of a whole record, a multiple of 8."""
    return (sizeof(Cached) + key_bytes + value_bytes + (TIMES_BYTES if is_timed else 0) + 7) & ~<uint64_t>7


cdef inline int free_in(const uint64_t* bucket) noexcept:
    """A slot, or -1. No record is touched for it."""
    cdef int i
    for i in range(SLOTS_EACH):
        if bucket[i] == 0:
            return i
    return -1


cdef inline int least_used_in(const uint64_t* bucket, uint16_t epoch, int otherwise) noexcept:
    """Of a full bucket: the slot of an outdated record, else of one that nobody has used."""
    cdef int i, chosen = otherwise
    for i in range(SLOTS_EACH):
        if (<Cached*>(bucket[i] & POINTER)).epoch != epoch:
            return i
        if not (<Cached*>(bucket[i] & POINTER)).flags & USED:
            chosen = i
    return chosen
