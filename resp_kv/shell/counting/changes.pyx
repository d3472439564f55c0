"""Which keys were written between two snapshots, and whether they existed before and after.

A write only appends its key to a journal. The reading that a blind write leaves out is done when somebody
counts: off the loop, once for each key, and in the order of the tables, so that no block is read twice.
"""

from cluster.placement.keys cimport DATABASE_AT, ITEM_BIT, SLOTS
from cluster.versions.head cimport HEAD_VERSION
from cluster.versions.summary cimport SUMMARIZED
from engine.coding.buffer cimport discard
from engine.coding.murmur cimport key_hash
from engine.coding.varint cimport prefix64
from engine.entries.deadlines cimport Deadlines
from engine.entries.entry cimport PUT, Entry, newer
from engine.garbage.probe cimport Probe
from engine.memory.cursor cimport MemtableCursor, walk
from engine.memory.nodes cimport compare_keys, prefix_of
from engine.reading.view cimport View
from libc.stdint cimport uint8_t
from libc.stdlib cimport free, malloc, qsort
from libc.string cimport memcpy

cdef enum:
    KEYS_WITH_GIL = 512        # that are looked up in the memtables at a time
cdef uint64_t EVERYTHING = ~<uint64_t>0 - 1


cdef class KeyJournal:
    """The stored keys that were written since `open`. It closes by itself when it is full, and is then
    incomplete. It belongs to the loop."""

    def __dealloc__(self):
        discard(&self.keys)

    def open(self, size_t bytes_max):
        """Begin anew, and return the keys so far."""
        keys = self.keys.at[:self.keys.used] if self.count else b""
        self.close()
        self.bytes_max, self.is_open = bytes_max, True
        return keys

    def close(self):
        discard(&self.keys)
        self.count, self.is_open = 0, False

    @property
    def is_half_full(self):
        return 2 * self.keys.used >= self.bytes_max


cdef class Changes:
    """The distinct keys of a journal, ascending: those whose slot has a 1 in `slots`, and whose database is
    not among `skipped`."""

    def __cinit__(self, bytes keys not None, bytes slots not None, skipped):
        cdef const char* at = keys
        cdef const char* end = at + len(keys)
        cdef const char* is_wanted = slots
        cdef bint[256] is_skipped = [database in skipped for database in range(256)]
        cdef uint32_t key_bytes = 0
        cdef size_t count = 0, i
        if len(slots) != SLOTS:
            raise ValueError("a byte for each slot was expected")
        self.keys = keys
        while at < end:
            memcpy(&key_bytes, at, 4)
            at += 4 + key_bytes
            count += 1
        self.changes = <Change*>malloc((count + 1) * sizeof(Change))
        if self.changes == NULL:
            raise MemoryError
        at, count = keys, 0
        with nogil:
            while at < end:
                memcpy(&key_bytes, at, 4)
                at += 4
                if is_wanted[prefix_of(at, key_bytes)] and not is_skipped[<uint8_t>at[DATABASE_AT]]:
                    self.changes[count].prefix = prefix64(at, key_bytes)
                    self.changes[count].key, self.changes[count].key_bytes = at, key_bytes
                    count += 1
                at += key_bytes
            qsort(self.changes, count, sizeof(Change), order)
            for i in range(count):
                if i == 0 or order(&self.changes[self.count - 1], &self.changes[i]):
                    self.changes[self.count] = self.changes[i]
                    self.count += 1

    def __dealloc__(self):
        free(self.changes)

    def look_up(self, before, after, Deadlines deadlines not None, size_t first, size_t end):
        """Read the keys from place `first` up to `end` in two Bases. Threads may do that for different
        places at once. Raises DamagedFile, OSError."""
        cdef Change* behind = self.changes + min(end, self.count)
        read_all(self.changes + first, behind, before.view, before.snapshot.sequence, deadlines, 0)
        read_all(self.changes + first, behind, after.view, after.snapshot.sequence, deadlines, 1)


def written_in_memory(View view not None):
    """Return where the memtables have records: 64 bits for each slot, one for each leaf of its hash tree; a 1
    for each slot with keys; and a 1 for each slot with a hash that has field deadlines."""
    cdef bytearray leaves = bytearray(8 * SLOTS), key_slots = bytearray(SLOTS), field_slots = bytearray(SLOTS)
    cdef uint64_t* bits = <uint64_t*><char*>leaves
    cdef MemtableCursor cursor
    cdef const Entry* e
    cdef int slot
    for memtable in [one for one in (view.active, view.sealed) if one is not None]:
        cursor = walk(memtable, EVERYTHING)
        e = &cursor.entry
        cursor.seek("", 0)
        while cursor.valid:
            slot = prefix_of(e.key, e.key_bytes) & ~(ITEM_BIT << 8)
            if slot < SLOTS and e.key_bytes > 2:
                bits[slot] |= <uint64_t>1 << (<uint8_t>e.key[2] >> 2)
            if is_user_key(e.key, e.key_bytes):
                key_slots[slot] = 1
                if e.actor & 1 and e.value_bytes > 1 and e.value[0] == HEAD_VERSION and (
                        e.value[1] & SUMMARIZED):
                    field_slots[slot] = 1
            cursor.advance()
    return bytes(leaves), bytes(key_slots), bytes(field_slots)


cdef int read_all(Change* change, Change* end, View view, uint64_t sequence, Deadlines deadlines,
                  int side) except -1:
    """A Probe would sort much of a memtable to find these keys. Its hash table is quicker, and is safe while
    the GIL keeps the writer away."""
    cdef Probe tables = Probe(view.version)
    cdef Entry[KEYS_WITH_GIL] entries
    cdef Entry other
    cdef Entry* e
    cdef size_t count, i
    while change < end:
        count = min(<size_t>(end - change), <size_t>KEYS_WITH_GIL)
        for i in range(count):
            read_memory(view, sequence, &change[i], &entries[i])
        with nogil:
            for i in range(count):
                e = &entries[i]
                if tables.newest(change[i].key, change[i].key_bytes, e.hlc, &other) and (
                        e.kind == 0 or newer(&other, e)):
                    e = &other
                if e.kind == PUT and not view.range_deletes.covers(e):
                    change[i].deadline_ms[side] = deadlines.of(e)
                else:
                    change[i].deadline_ms[side] = ABSENT_MS
        change += count
    return 0


cdef void read_memory(View view, uint64_t sequence, const Change* change, Entry* out) noexcept:
    """Find the newest version in the memtables. If there is none, its kind and its hlc are 0."""
    cdef uint64_t hash = key_hash(change.key, change.key_bytes)
    cdef Entry other
    if not view.active.lookup_at(change.key, change.key_bytes, hash, sequence, out):
        out.kind, out.hlc = 0, 0
    if view.sealed is None or not view.sealed.lookup_at(change.key, change.key_bytes, hash, sequence, &other):
        return
    if out.kind == 0 or newer(&other, out):
        out[0] = other


cdef int order(const void* one, const void* other) noexcept nogil:
    cdef const Change* a = <const Change*>one
    cdef const Change* b = <const Change*>other
    if a.prefix != b.prefix:
        return -1 if a.prefix < b.prefix else 1
    return compare_keys(a.key, a.key_bytes, b.key, b.key_bytes)
