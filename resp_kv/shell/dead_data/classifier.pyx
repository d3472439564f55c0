"""Sorts the bytes of records into live ones, those that can go now, and the kinds that have to stay.

The compaction filter itself says what can go now. The rest is dead if it would go once repair had proved the
present moment.
"""

from functools import partial

from cluster.items.liveness cimport Liveness
from cluster.placement.keys cimport DATABASE_AT, ITEM_BIT, PREFIX_BYTES, RECEIPTS, is_item_database, owner_of
from cluster.storage.store cimport FOUND
from cluster.versions.expiry cimport deadline_or_never, expiry_from
from cluster.versions.fields cimport Input, take_byte, take_number
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped, take_sibling
from cluster.versions.state cimport STATE_VERSION
from engine.entries.entry cimport DELETE, Entry, newer
from engine.garbage.filter cimport Filter, is_deleted_at
from engine.garbage.probe cimport Probe
from engine.garbage.sampling cimport NO_BLOCK, advance_in_block, enter_block
from engine.memory.cursor cimport MemtableCursor, walk
from engine.memory.memtable cimport Memtable
from engine.tables.cursor cimport TableCursor
from engine.tables.table cimport Table
from libc.stdint cimport uint8_t, uint64_t
from libc.string cimport memcpy, memset
from resp_kv.shell.storage.rows cimport give_row

from resp_kv.shell.storage.cluster_items import version_in

cdef enum:
    LIVE, CACHED, RECLAIMABLE, TOMBSTONES, EXPIRED_STRINGS, COLLECTIONS, HINTS, CLASSES
NAMES = "live", "cached", "reclaimable", "tombstones", "expired_strings", "collections", "hints"

cdef enum:
    END_OF_KEYS = 0x40             # first bytes of keys: see cluster/storage/zones.py
    FIRST_HINT = 0x50
    END_OF_ITEMS = 0xC0
    DELIVERED_MS = 1               # the deadline of a hint that was handed over
    TABLE_ENTRY_BYTES = 8          # that an entry takes beside its key and value
    LOG_ENTRY_BYTES = 20


cdef class Classifier:
    """`probe` shows the whole store, and `owners` is its compaction filter. `limits` are those of
    Engine.take_step. `items_hlc` is the present on a cluster, and 0 on a single node, whose filter finds all
    dead items. It runs in one thread, mostly without the GIL. It raises what reading and decoding do.
    Live records are `cached` if the byte of their physical database in `caches` is not 0.

    next_deadline_ms   when the first record that it has seen will expire, or 0
    last_deadline_ms   when the last one has expired that still has to keep a value, or 0
    """

    cdef Probe probe
    cdef Filter owners
    cdef Liveness liveness
    cdef uint64_t purge_ms, purge_hlc, now_ms, next_ms
    cdef readonly uint64_t last_deadline_ms
    cdef set head_deadlines
    cdef double[CLASSES] sums
    cdef uint8_t[256] caches

    def __init__(self, Probe probe not None, Filter owners, limits, uint64_t now_ms, items_hlc,
                 bytes caches=b""):
        memcpy(self.caches, <char*>caches, min(<size_t>len(caches), sizeof(self.caches)))
        self.probe = probe
        self.owners = Filter() if owners is None else owners
        self.purge_ms, self.purge_hlc = limits
        self.now_ms = now_ms
        self.head_deadlines = set()
        if items_hlc:
            self.liveness = Liveness(partial(read_head, probe, self.head_deadlines), lambda _: items_hlc)

    @property
    def next_deadline_ms(self):
        return min([each for each in (self.next_ms, *self.head_deadlines) if each > self.now_ms], default=0)

    def of_blocks(self, Table table not None, offsets):
        """Return how many of the blocks at these ascending file offsets each class fills."""
        cdef TableCursor cursor = TableCursor(table, None, 0)
        cdef uint64_t offset, previous = NO_BLOCK
        blocks = dict.fromkeys(NAMES, 0.0)
        for offset in offsets:
            with nogil:
                if enter_block(cursor, offset, &previous):
                    self.count_block(cursor)
            total = max(1, sum(self.sums))
            for name, size in zip(NAMES, self.sums):
                blocks[name] += size / total
        return blocks

    def of_memtable(self, Memtable memtable not None, uint64_t sequence):
        """Return the bytes of log that each class takes, for the newest versions in a pinned memtable."""
        cdef MemtableCursor cursor = walk(memtable, sequence)
        memset(self.sums, 0, sizeof(self.sums))
        with nogil:
            cursor.seek("", 0)
            while cursor.valid:
                self.count(&cursor.entry, self.is_dropped(&cursor.entry), LOG_ENTRY_BYTES)
                cursor.advance()
        return dict(zip(NAMES, self.sums))

    cdef int count_block(self, TableCursor cursor) except -1 nogil:
        cdef const Entry* e = &cursor.entry
        memset(self.sums, 0, sizeof(self.sums))
        while cursor.valid:
            self.count(e, self.is_dropped(e) or self.is_replaced(e), TABLE_ENTRY_BYTES)
            advance_in_block(cursor)
        return 0

    cdef int is_dropped(self, const Entry* e) except -1 nogil:
        if is_deleted_at(e, self.purge_ms) and max(e.hlc, e.annotation) < self.purge_hlc:
            return 1
        return self.probe.range_deletes.covers(e) or self.owners.drops(e)

    cdef int is_replaced(self, const Entry* e) except -1 nogil:
        cdef Entry newest
        return self.probe.newest(e.key, e.key_bytes, e.hlc, &newest) and newer(&newest, e)

    cdef int count(self, const Entry* e, bint can_go, uint64_t overhead_bytes) except -1 nogil:
        cdef double* sums = self.sums
        if can_go:
            sums[RECLAIMABLE] += overhead_bytes + e.key_bytes + e.value_bytes
            return 0
        cdef const Entry* kept = self.owners.shrunk(e)
        sums[RECLAIMABLE] += e.value_bytes - kept.value_bytes
        sums[self.class_of(kept)] += overhead_bytes + kept.key_bytes + kept.value_bytes
        return 0

    cdef int class_of(self, const Entry* e) except -1 nogil:
        """The node's own records and the receipts count as live until they can go."""
        cdef Row row
        if e.key_bytes < PREFIX_BYTES:
            return LIVE
        cdef uint8_t zone = <uint8_t>e.key[0], database = <uint8_t>e.key[<int>DATABASE_AT]
        if END_OF_KEYS <= zone < FIRST_HINT or zone >= END_OF_ITEMS or (
                zone < END_OF_KEYS and database == RECEIPTS):
            return LIVE
        self.note_deadline(e)
        if FIRST_HINT <= zone < ITEM_BIT:
            return TOMBSTONES if e.kind == DELETE and e.deadline_ms == DELIVERED_MS else HINTS
        give_row(FOUND, e, &row)
        if zone & ITEM_BIT and self.liveness is not None:
            self.liveness.turn_to(e.key, e.key_bytes)
            if not self.liveness.is_live or (is_item_database(database) and self.liveness.is_covered(&row)):
                return COLLECTIONS
        if not is_deleted_at(e, self.now_ms):
            return CACHED if self.caches[<uint8_t>owner_of(database)] else LIVE
        if has_no_value(e):
            return TOMBSTONES
        return COLLECTIONS if zone & ITEM_BIT or is_head(&row) else EXPIRED_STRINGS

    cdef int note_deadline(self, const Entry* e) except -1 nogil:
        if not deadline_or_never(expiry_from(e.deadline_ms)) or has_no_value(e):
            return 0
        if e.deadline_ms <= self.now_ms:
            self.last_deadline_ms = max(self.last_deadline_ms, e.deadline_ms)
        elif self.next_ms == 0 or e.deadline_ms < self.next_ms:
            self.next_ms = e.deadline_ms
        return 0


cdef int has_no_value(const Entry* e) except -1 nogil:
    """Return whether the entry is a tombstone or a marker, or has only such siblings."""
    cdef Input source = Input(<const uint8_t*>e.value, <const uint8_t*>e.value + e.value_bytes), count
    cdef Unwrapped sibling
    cdef uint64_t _i, siblings
    if e.kind == DELETE:
        return 1
    if <uint8_t>e.key[0] & ITEM_BIT or not e.actor & 1 or take_byte(&source) != STATE_VERSION:
        return 0
    siblings = take_number(&source)
    for _i in range(siblings):
        take_sibling(&source, &sibling, &count)
        if not sibling.tombstone:
            return 0
    return 1


def read_head(Probe probe, set deadlines, bytes key):
    """A sample of a large collection seldom includes its head, which has the deadline."""
    version = version_in(probe, key)
    if version is not None and not version.lane:
        deadlines.add(version.deadline_ms)
    return version
