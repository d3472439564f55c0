"""The memtable: what was written since the last flush, with O(1) point reads.

    shards[hash >> 56] --> slots --> Node: key and value [--> newest Write --> older Write --> ...]
                                      ^
    heads[first 2 key bytes] --> Run of addresses, the newest --> older Run --> ...

Point reads and writes go through a hash table: open addressing, linear probing, 8 bytes per slot. Beside the
node's address a slot has a tag, 19 bits of the hash, and the tag alone says where the slot belongs. So a miss
seldom touches a node, and growing touches none, which makes small steps affordable. The table is cut into 256
shards that grow one by one: a single table of four million slots was seen to stop for 350 ms when it
doubled, and that on the event loop.

Order costs nothing until somebody wants it. Each new node is appended to the unsorted array of its
first two key bytes, which in the server are the slot number: a flush sorts many small arrays, a scan
sorts only those it passes (cursor.pyx). Sorting works on a copy, never in place. The arrays grow by runs
that are never moved or freed, so a thread may read them without the GIL while the loop appends. A head is
one word, Run* << 16 | its room << 8 | how many addresses it holds: the writer fills in an address and then
publishes the word, a reader loads the word first. One word also because an append then touches no other line
of memory than the new address's.

Versions (nodes.pxd has their two forms). A put with a newer dot overwrites the newest version when no
snapshot can see it; otherwise it puts a new Write before it. `pinned_sequence` is the youngest open
snapshot: a version above it is invisible to all of them, so even under a snapshot a hot key has at
most one version more per snapshot. A thread that reads while such a version is overwritten sees the old or
the new sequence, both above its own, and goes on to the older version.

A recent key whose value outgrows its node moves to a larger one, unless a snapshot is open. The old node goes
to the next key of that size. So a hash that is written and then given a deadline takes its memory once.

Memory per entry beyond key and value: node 20 and its padding, slot 8 / (3/5..3/4), address 6 and its run's
slack: about 43 bytes, and 64 more with a Write.
docs/decisions/0036-waiting-for-memory.md says why not a skip list, and why these forms.
"""

from engine.coding.murmur cimport key_hash
from engine.coding.prefetch cimport prefetch_line, prefetch_record
from engine.entries.entry cimport Entry, newer
from engine.entries.record cimport Record, make_record
from engine.memory.nodes cimport (
    ADDRESS_BYTES, PREFIXES, Node, Run, Shard, address_in, key_of, prefix_of, publish_word, read_version,
)
from engine.memory.versions cimport SPARE_SIZES, make_node, outgrows, replace_version, spare_node
from libc.stdint cimport uint32_t, uint64_t
from libc.stdlib cimport calloc, free
from libc.string cimport memcmp, memcpy

cdef enum:
    SHARD_SLOTS = 16           # a shard's first size
    TAG_BITS = 19
    TAG_AT = 45
    RUN_ROOM_FIRST = 4
    RUN_ROOM_MAX = 16
    RECENT_RUNS = 4            # searched for a node that is to move
cdef uint64_t EVERYTHING = ~<uint64_t>0
MOVABLE_RUNS = RECENT_RUNS


cdef class Memtable:
    """One writer (with the GIL), any number of cursors without it. After `seal`, nobody writes."""

    def __cinit__(self, size_t chunk_bytes=2 << 20):
        self.arena = Arena(chunk_bytes)
        self.heads = <uint64_t*>calloc(<size_t>PREFIXES + SPARE_SIZES, sizeof(uint64_t))
        if self.heads == NULL:
            raise MemoryError
        self.table_bytes = 0
        self.least_hlc = EVERYTHING

    def __dealloc__(self):
        self.release()

    cdef int put(self, Node* node, const Entry* e, uint64_t hash, uint64_t sequence) except -1:
        """Stores `e`, which supersedes what is here. `node` is what find() said of its key."""
        if node == NULL:
            self.insert(e, hash, sequence)
        elif self.pins or not outgrows(node, e) or not move(self, node, e, hash, sequence):
            replace_version(self.arena, &self.legend, node, e, sequence, self.pinned_sequence)
        if e.hlc > self.greatest_hlc or (
            e.hlc == self.greatest_hlc and e.actor > self.greatest_actor
        ):
            self.greatest_hlc = e.hlc
            self.greatest_actor = e.actor
        if e.hlc < self.least_hlc:
            self.least_hlc = e.hlc
        return 0

    cdef bint supersedes(self, const Entry* e, Node* node) noexcept:
        cdef Entry newest
        return not read_version(node, &self.legend, EVERYTHING, &newest) or newer(e, &newest)

    cdef Node* find(self, const char* key, uint32_t key_bytes, uint64_t hash) noexcept:
        cdef Shard* shard = &self.shards[hash >> 56]
        cdef uint64_t slot, tag = hash & ((1 << TAG_BITS) - 1)
        cdef uint32_t at
        cdef Node* node
        if shard.slots == NULL:
            return NULL
        at = home_of(shard, tag)
        while True:
            slot = shard.slots[at]
            if slot == 0:
                return NULL
            if slot >> TAG_AT == tag:
                node = node_in(slot)
                if node.key_bytes == key_bytes and memcmp(key_of(node), key, key_bytes) == 0:
                    return node
            at = following(shard, at)

    cdef void prefetch_slot(self, uint64_t hash) noexcept:
        """Have the processor fetch what `find` touches first, and do not wait for it."""
        cdef Shard* shard = &self.shards[hash >> 56]
        if shard.slots != NULL:
            prefetch_line(&shard.slots[home_of(shard, hash & ((1 << TAG_BITS) - 1))])

    cdef Node* prefetch_node(self, uint64_t hash) noexcept:
        """And, a little later, what it touches then. Probably its node; NULL: it is not here."""
        cdef Shard* shard = &self.shards[hash >> 56]
        cdef uint64_t tag = hash & ((1 << TAG_BITS) - 1)
        cdef uint32_t at
        if shard.slots == NULL:
            return NULL
        at = home_of(shard, tag)
        while shard.slots[at]:
            if shard.slots[at] >> TAG_AT == tag:
                prefetch_record(node_in(shard.slots[at]))
                return node_in(shard.slots[at])
            at = following(shard, at)
        return NULL

    cdef bint lookup(self, const char* key, uint32_t key_bytes, uint64_t hash, Entry* out) noexcept:
        """The newest version of the key, a tombstone included."""
        cdef Node* node = self.find(key, key_bytes, hash)
        return node != NULL and read_version(node, &self.legend, EVERYTHING, out)

    cdef bint lookup_at(self, const char* key, uint32_t key_bytes, uint64_t hash,
                        uint64_t sequence, Entry* out) noexcept:
        """The version that a snapshot of that sequence sees."""
        cdef Node* node = self.find(key, key_bytes, hash)
        return node != NULL and read_version(node, &self.legend, sequence, out)

    cdef int insert(self, const Entry* e, uint64_t hash, uint64_t sequence) except -1:
        """Stores the first version of a key."""
        cdef Shard* shard = &self.shards[hash >> 56]
        cdef Node* node
        if shard.used * 4 >= shard.room * 3:
            self.grow(shard)
        if self.count == 0:
            self.legend.first_sequence = sequence
        node = make_node(self.arena, spares_of(self), &self.legend, e, sequence)
        self.refer(node, e.key, e.key_bytes)
        place(shard, hash << TAG_AT | <uint64_t>node >> 3)
        self.count += 1
        return 0

    cdef int grow(self, Shard* shard) except -1:
        """Makes one shard a quarter larger: at most some ten thousand slots are placed anew."""
        cdef Shard larger
        cdef uint32_t i
        larger.room, larger.used = shard.room + max(shard.room >> 2, <uint32_t>SHARD_SLOTS), 0
        larger.slots = <uint64_t*>calloc(larger.room, sizeof(uint64_t))
        if larger.slots == NULL:
            raise MemoryError
        for i in range(shard.room):
            if shard.slots[i]:
                place(&larger, shard.slots[i])
        self.table_bytes += (larger.room - shard.room) * sizeof(uint64_t)
        free(shard.slots)
        shard[0] = larger
        return 0

    cdef int refer(self, Node* node, const char* key, uint32_t key_bytes) except -1:
        """Appends the node to the array of its prefix."""
        cdef int prefix = prefix_of(key, key_bytes)
        cdef uint64_t head = self.heads[prefix]
        cdef uint64_t used = head & 0xff, room = head >> 8 & 0xff
        cdef Run* run = <Run*>(head >> 16)
        if used == room:
            room = RUN_ROOM_FIRST if head == 0 else min(room * 2, <uint64_t>RUN_ROOM_MAX)
            used = 0
            run = <Run*>self.arena.allocate(sizeof(Run) + room * ADDRESS_BYTES)
            run.older = head
        memcpy(address_in(run, used), &node, ADDRESS_BYTES)
        publish_word(&self.heads[prefix], <uint64_t>run << 16 | room << 8 | (used + 1))
        if head == 0:
            publish_word(&self.filled[prefix >> 6],
                         self.filled[prefix >> 6] | <uint64_t>1 << (prefix & 63))
        return 0

    cdef uint64_t bytes_used(self) noexcept:
        """Memory that the entries take, as compared with Options.memtable_bytes."""
        return self.arena.used_bytes + self.table_bytes

    cdef void pin(self, uint64_t sequence) noexcept:
        """A snapshot that sees everything up to `sequence` begins."""
        self.pins += 1
        self.pinned_sequence = sequence

    cdef int unpin(self) except -1:
        self.pins -= 1
        if self.pins == 0:
            self.pinned_sequence = 0
            if self.retired:
                with nogil:
                    self.release()
        return 0

    cdef int retire(self) except -1:
        """The engine is done with it: memory goes back now, or with the last snapshot."""
        self.retired = True
        if self.pins == 0:
            with nogil:
                self.release()
        return 0

    # For Python: tools and tests.

    def store(self, Record record, uint64_t sequence):
        """True when stored, False when what is here has the same dot or a newer one."""
        cdef Entry e
        cdef uint64_t hash
        cdef Node* node
        e.key, e.key_bytes = record.key, len(record.key)
        e.value, e.value_bytes = record.value, len(record.value)
        e.hlc, e.actor = record.hlc, record.actor
        e.deadline_ms, e.annotation = record.deadline_ms, record.annotation
        e.kind = record.kind
        hash = key_hash(e.key, e.key_bytes)
        node = self.find(e.key, e.key_bytes, hash)
        if node != NULL and not self.supersedes(&e, node):
            return False
        self.put(node, &e, hash, sequence)
        return True

    def get(self, bytes key, uint64_t sequence=EVERYTHING):
        """The Record that a snapshot of that sequence sees, or None."""
        cdef Entry e
        if self.lookup_at(key, len(key), key_hash(key, len(key)), sequence, &e):
            return make_record(&e)

    def hold(self, uint64_t sequence):
        """pin() for Python; undo it with let_go()."""
        self.pin(sequence)

    def let_go(self):
        self.unpin()

    @property
    def bytes(self):
        return self.bytes_used()

    cdef void release(self) noexcept nogil:
        cdef int i
        for i in range(256):
            free(self.shards[i].slots)
            self.shards[i].slots = NULL
        free(self.heads)
        self.heads = NULL
        if self.arena is not None:
            self.arena.release()


cdef inline uint64_t* spares_of(Memtable memtable) noexcept:
    """The lists of spare nodes share the allocation of the heads."""
    return memtable.heads + PREFIXES


cdef bint move(Memtable memtable, Node* node, const Entry* e, uint64_t hash, uint64_t sequence) except -1:
    """Stores `e` in a new node in place of `node`, which no cursor may know. False: it is not recent."""
    cdef char* address = recent_address(memtable.heads[prefix_of(e.key, e.key_bytes)], node)
    if address == NULL:
        return False
    cdef Node* larger = make_node(memtable.arena, spares_of(memtable), &memtable.legend, e, sequence)
    cdef Shard* shard = &memtable.shards[hash >> 56]
    cdef uint64_t slot = hash << TAG_AT | <uint64_t>node >> 3
    cdef uint32_t at = home_of(shard, slot >> TAG_AT)
    while shard.slots[at] != slot:
        at = following(shard, at)
    shard.slots[at] = hash << TAG_AT | <uint64_t>larger >> 3
    memcpy(address, &larger, ADDRESS_BYTES)
    spare_node(spares_of(memtable), node)
    return True


cdef char* recent_address(uint64_t head, Node* node) noexcept:
    """Where the newest runs of a prefix refer to the node, or NULL."""
    cdef Run* run
    cdef size_t at, _
    for _ in range(RECENT_RUNS):
        if head == 0:
            break
        run = <Run*>(head >> 16)
        for at in range(head & 0xff):
            if memcmp(address_in(run, at), &node, ADDRESS_BYTES) == 0:
                return address_in(run, at)
        head = run.older
    return NULL


cdef inline Node* node_in(uint64_t slot) noexcept:
    return <Node*>(slot << TAG_BITS >> TAG_BITS << 3)


cdef inline uint32_t home_of(const Shard* shard, uint64_t tag) noexcept:
    return <uint32_t>(tag * shard.room >> TAG_BITS)


cdef inline uint32_t following(const Shard* shard, uint32_t at) noexcept:
    return at + 1 if at + 1 < shard.room else 0


cdef inline void place(Shard* shard, uint64_t slot) noexcept:
    cdef uint32_t at = home_of(shard, slot >> TAG_AT)
    while shard.slots[at]:
        at = following(shard, at)
    shard.slots[at] = slot
    shard.used += 1


def hash_of(bytes key):
    """key_hash for Python."""
    return key_hash(key, len(key))
