"""The live keys of a snapshot of the engine, and the items of its collections, for a thread of its own.

The cursors move without the GIL, a batch of records at a time, so the event loop never waits for their disk.

A large collection is read from its records, without its directory. On a single node these are the records of
cluster/storage/item_records.pyx. On a cluster they are those of cluster/items/layout.pyx, and the head's
checksum tells whether this replica has all of them.
"""

from cluster.items.layout cimport LiveItem, add_digest, has_witness, live_item, prefix_of, stored_at
from cluster.paging.page cimport BOUND_BYTES_MAX
from cluster.placement.keys cimport DATABASE_AT, PREFIX_BYTES
from cluster.storage.store cimport FOUND
from cluster.versions.expiry cimport deadline_or_never, has_passed
from cluster.versions.head cimport Head, cover_at, is_alone, is_head, live_items, read_head
from cluster.versions.joining cimport item_cover
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport take_shown
from cluster.versions.summary cimport is_summarized
from engine.coding.buffer cimport Buffer, append, discard
from engine.entries.cursor cimport Cursor
from engine.entries.entry cimport PUT, Entry
from engine.memory.nodes cimport compare_keys
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy
from resp_kv.shell.storage.rows cimport give_row

from cluster.storage.residents import location_of
from cluster.storage.zones import ITEMS
from cluster.versions.head import key_deadline_ms

cdef enum:
    BATCH_RECORDS = 256
    BATCH_BYTES = 64 << 10             # a longer value is not copied into a batch
    PASSED_RECORDS_MAX = 8192          # for one batch, with those that are left out
    ANY_DATABASE = -1
    PLACE_BYTES = 9                    # an item's section and number
    LENGTH_BYTES = 4


cdef class Records:
    """The records of a range that are no tombstones. `pause()` is called before each batch."""

    cdef Cursor cursor
    cdef object pause
    cdef bytes end
    cdef int database
    cdef Buffer batch                  # an Entry, its key and its value, for each record
    cdef size_t taken                  # bytes of the batch
    cdef bint is_lent                  # the last record was the cursor's own
    cdef bint has_ended
    cdef Entry entry                   # valid until the next call of `advance`

    def __init__(self, Cursor cursor, pause):
        self.cursor, self.pause = cursor, pause

    def __dealloc__(self):
        discard(&self.batch)

    cdef int seek(self, bytes start, bytes end, int database) except -1:
        cdef const char* key = start
        cdef uint32_t key_bytes = <uint32_t>len(start)
        self.end, self.database = end, database
        self.batch.used = self.taken = 0
        self.is_lent = self.has_ended = False
        with nogil:
            self.cursor.seek(key, key_bytes)
        return 0

    cdef bint advance(self) except -1:
        """Move `entry` to the next record, and return whether there is one."""
        cdef const char* end = self.end
        cdef uint32_t end_bytes = <uint32_t>len(self.end)
        while self.taken == self.batch.used:
            if self.has_ended:
                return False
            self.pause()
            with nogil:
                self.fill(end, end_bytes)
            if self.is_lent:
                self.entry = self.cursor.entry
                return True
        memcpy(&self.entry, self.batch.at + self.taken, sizeof(Entry))
        self.entry.key = self.batch.at + self.taken + sizeof(Entry)
        self.entry.value = self.entry.key + self.entry.key_bytes
        self.taken += sizeof(Entry) + self.entry.key_bytes + self.entry.value_bytes
        return True

    cdef int fill(self, const char* end, uint32_t end_bytes) except -1 nogil:
        cdef const Entry* entry = &self.cursor.entry
        cdef int passed = 0, count = 0
        if self.is_lent:
            self.cursor.advance()
        self.batch.used = self.taken = 0
        self.is_lent = False
        while passed < PASSED_RECORDS_MAX and count < BATCH_RECORDS and self.batch.used < BATCH_BYTES:
            if not self.cursor.valid or compare_keys(entry.key, entry.key_bytes, end, end_bytes) >= 0:
                self.has_ended = True
                break
            if entry.kind == PUT and (self.database == ANY_DATABASE or (
                    entry.key_bytes >= PREFIX_BYTES and <uint8_t>entry.key[DATABASE_AT] == self.database)):
                if entry.value_bytes > BATCH_BYTES:
                    self.is_lent = count == 0
                    break
                append(&self.batch, entry, sizeof(Entry))
                append(&self.batch, entry.key, entry.key_bytes)
                append(&self.batch, entry.value, entry.value_bytes)
                count += 1
            self.cursor.advance()
            passed += 1
        return 0


cdef class SnapshotReader:
    """Shows what lives at `now_ms`. Methods raise the engine's errors, and whatever `pause()` raises."""

    cdef object snapshot, pause
    cdef uint64_t now_ms
    cdef Records items                 # shared by all collections; None until the first large one

    def __init__(self, snapshot, uint64_t now_ms, pause):
        self.snapshot, self.now_ms, self.pause = snapshot, now_ms, pause

    def keys(self, int database, int first_slot, int last_slot):
        """Yield (name, deadline in ms or 0, bytes or StoredItems) for the keys of a physical database."""
        cdef Row row
        cdef Unwrapped string
        start, end = first_slot.to_bytes(2, "big"), (last_slot + 1).to_bytes(2, "big")
        cdef Records records = Records(self.snapshot.cursor_between(start, end), self.pause)
        records.seek(start, end, database)
        while records.advance():
            give_row(FOUND, &records.entry, &row)
            stored = records.entry.key[:records.entry.key_bytes]
            if not is_head(&row):
                if take_shown(&row, self.now_ms, &string):
                    deadline_ms = deadline_or_never(string.expiry)
                    yield stored[PREFIX_BYTES:], deadline_ms, string.value[:string.value_bytes]
            elif not has_passed(row.expiry, self.now_ms):
                head = read_head(&row)
                deadline_ms = key_deadline_ms(head) if is_summarized(&row) else deadline_or_never(row.expiry)
                yield stored[PREFIX_BYTES:], deadline_ms, StoredItems(self, stored, head, is_summarized(&row))

    def close(self):
        """Let go of the memtables and tables that the cursors hold."""
        self.items = self.snapshot = None

    cdef Records items_below(self, bytes prefix):
        if self.items is None:
            self.items = Records(self.snapshot.cursor_between(*ITEMS), self.pause)
        self.items.seek(prefix, prefix + b"\xff" * (PLACE_BYTES + 1), ANY_DATABASE)
        return self.items


cdef class StoredItems:
    """The items of one collection. Only one iteration over a large one may be under way at a time.

    `prefix` is None unless it is a large collection of a cluster, and then what frames call its items."""

    cdef SnapshotReader reader
    cdef Head head
    cdef dict cover
    cdef readonly bytes stored, tag, prefix
    cdef readonly bint has_deadlines, is_large

    def __init__(self, SnapshotReader reader, bytes stored, Head head, bint has_deadlines):
        self.reader, self.stored, self.head, self.has_deadlines = reader, stored, head, has_deadlines
        self.tag, self.is_large = bytes([head.tag]), head.spread != 0
        if head.spread and not is_alone(head):
            self.prefix = prefix_of(stored, head)
            self.cover = item_cover(head, cover_at(head, reader.now_ms))

    def packed(self):
        """Return {subkey: value} of a collection that is not large."""
        return live_items(self.head, self.reader.now_ms)

    def section(self, bytes section):
        """Yield (text, value) of a section of a large one, in the order of its tree."""
        cdef LiveItem item
        cdef Row row
        prefix = location_of(self.head) if self.prefix is None else stored_at(self.prefix)
        cdef Py_ssize_t text_at = len(prefix) + PLACE_BYTES
        cdef Records records = self.reader.items_below(prefix + section)
        while records.advance():
            give_row(FOUND, &records.entry, &row)
            key = records.entry.key[:records.entry.key_bytes]
            if self.prefix is None:
                yield item_of_single_node(key[text_at:], row.value[:row.value_bytes])
            elif (item := live_item(key, &row, self.cover)) is not None:
                yield item.text, item.value

    def has_checksum(self):
        """Return whether the head of one with a `prefix` vouches for its items. After a merge it does not."""
        return has_witness(self.head)

    def matches_checksum(self):
        cdef uint64_t checksum = 0
        cdef Row row
        cdef Records records = self.reader.items_below(stored_at(self.prefix))
        while records.advance():
            give_row(FOUND, &records.entry, &row)
            add_digest(&checksum, records.entry.key[:records.entry.key_bytes], &row, self.cover)
        return checksum == self.head.checksum


cdef tuple item_of_single_node(bytes text, bytes value):
    """A long text has moved into the value."""
    if len(text) <= BOUND_BYTES_MAX:
        return text, value
    end = LENGTH_BYTES + int.from_bytes(value[:LENGTH_BYTES], "little")
    return value[LENGTH_BYTES:end], value[end:]
