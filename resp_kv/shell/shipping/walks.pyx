"""The three walks of a table transfer (cluster/shipping/), which run in threads and without the GIL.

    Outline   at the receiver   divides what it has into cells, and sums up the digests of each
    Export    at the source     writes the records of all cells that differ into tables
    Sieve     at the receiver   holds each record of those tables against its own version of the key

    cells := (count:u32 sum:u64 end_bytes:u32 end)*       a cell reaches from the end before it up to its own

They see what a hash tree sees (storage/walking.pyx): no index, no record of the node's own, and nothing that
the line lets go. A shipment has two tables, because the store keeps items apart from keys.

A causal record travels with the annotation 0. That field is each replica's own, and orders its merges under
one dot, so any merge at the receiver comes after the ingested record.
"""

cimport cython
from cluster.placement.keys cimport ITEM_BIT, head_key_bytes, is_item_database, is_item_key, is_stored_key
from cluster.placement.keys cimport CLAIM_BYTES, item_prefix_bytes
from cluster.storage.store cimport FOUND, Walk
from cluster.versions.digest cimport Digested, digest_row
from cluster.versions.head cimport is_head, is_spread
from cluster.versions.parcels cimport Buffer as Parcel
from cluster.versions.parcels cimport pack
from cluster.versions.row cimport Row
from engine.coding.buffer cimport Buffer, append, discard
from engine.coding.varint cimport load32, load64
from engine.entries.entry cimport DELETE, PUT, Entry, newer
from engine.entries.range_deletes cimport RangeDeletes
from engine.memory.nodes cimport compare_keys
from engine.tables.cursor cimport TableCursor
from engine.tables.segment_meta cimport find_in_index
from engine.tables.table cimport Table
from engine.tables.writer cimport TableWriter
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.stdlib cimport free
from libc.string cimport memcmp, memcpy
from resp_kv.shell.storage.rows cimport give_row

from engine.coding.zstd import Decompressor
from engine.errors import DamagedFile
from engine.tables.segment_meta import read_meta

cdef enum:
    CELL_HEAD_BYTES = 16
    CELL_RECORDS_MAX = 512
    CELL_BYTES_MAX = 64 << 10      # of keys and values; the record that reaches it is the last
    OUTLINE_BYTES_MAX = 256 << 10
    RAW_PER_STORED = 4             # however well records compress, a snapshot is not held for longer
    RECORDS_MAX = 1 << 20          # of one shipment
    PARCEL_BYTES = 1 << 20
    READAHEAD_BYTES = 1 << 20

cdef enum Verdict:
    REDUNDANT = 0                  # the receiver has it, or a version that replaces it
    NEW = 1                        # the replica would store it as it is
    MERGED = 2                     # the replica has to apply it


cdef inline bint is_item(const char* key, uint32_t key_bytes) noexcept nogil:
    return is_item_database(<uint8_t>key[3]) and is_item_key(key, key_bytes)


cdef inline void give_entry(const char* key, uint32_t key_bytes, const Row* row, Entry* out) noexcept nogil:
    out.key, out.key_bytes = key, key_bytes
    out.value, out.value_bytes = row.value, row.value_bytes
    out.hlc, out.actor, out.deadline_ms = row.hlc, row.actor, row.expiry.word
    out.annotation = 0 if row.actor & 1 else row.annotation
    out.kind = DELETE if row.tombstone else PUT


cdef inline int copy_key(Buffer* to, const char* key, uint32_t key_bytes) except -1 nogil:
    to.used = 0
    return append(to, key, key_bytes)


cdef bytes text_of(const Buffer* buffer):
    return buffer.at[:buffer.used] if buffer.used else b""


cdef class Outline(Walk):
    """Of the records from `start` on: up to `end`, or as far as about `bytes_max` of them reach."""

    cdef Buffer text, last_key
    cdef uint32_t count
    cdef uint64_t digests, cell_bytes, walked_bytes, bytes_max, cell_bytes_max
    cdef bytes bound

    def __init__(self, bytes start, bytes end, uint64_t line_hlc, uint64_t bytes_max, uint64_t cell_bytes):
        self.ranges, self.line_hlc, self.sees_items = [(start, end)], line_hlc, True
        self.bound, self.bytes_max = end, bytes_max
        self.cell_bytes_max = min(<uint64_t>CELL_BYTES_MAX, cell_bytes, bytes_max)

    def __dealloc__(self):
        discard(&self.text)
        discard(&self.last_key)

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        cdef Digested digested
        digest_row(key, key_bytes, row, self.line_hlc, &digested)
        if digested.ripe_hlc < self.line_hlc:
            return 1
        self.count += 1
        self.digests += digested.digest
        self.cell_bytes += key_bytes + <uint64_t>row.value_bytes
        copy_key(&self.last_key, key, key_bytes)
        if self.count < CELL_RECORDS_MAX and self.cell_bytes < self.cell_bytes_max:
            return 1
        self.close_cell()
        return self.walked_bytes < self.bytes_max and self.text.used < OUTLINE_BYTES_MAX

    cdef int close_cell(self) except -1 nogil:
        """A cell ends right behind its last record, so a source that has just as many has no further one."""
        if self.count:
            append(&self.last_key, b"\0", 1)
            self.add_cell(self.last_key.at, <uint32_t>self.last_key.used)
        return 0

    cdef int add_cell(self, const char* end, uint32_t end_bytes) except -1 nogil:
        append(&self.text, &self.count, 4)
        append(&self.text, &self.digests, 8)
        append(&self.text, &end_bytes, 4)
        append(&self.text, end, end_bytes)
        self.walked_bytes += self.cell_bytes
        self.count = self.digests = self.cell_bytes = 0
        return 0

    cdef int end(self) except -1 nogil:
        self.close_cell()
        with gil:
            if text_of(&self.last_key) != self.bound:
                self.add_cell(self.bound, <uint32_t>len(self.bound))
        return 0

    @property
    def cells(self):
        return text_of(&self.text)


cdef list ends_of(bytes start, bytes cells):
    """Return the ends of the cells, or raise ValueError."""
    cdef const char* at = cells
    cdef size_t left = len(cells), size
    cdef list ends = [start]
    while left:
        if left < CELL_HEAD_BYTES or load32(at + 12) > left - CELL_HEAD_BYTES:
            raise ValueError("a cell is cut short")
        size = CELL_HEAD_BYTES + <size_t>load32(at + 12)
        ends.append(at[CELL_HEAD_BYTES:size])
        if ends[-1] <= ends[-2]:
            raise ValueError("cells are out of order")
        at += size
        left -= size
    if len(ends) == 1:
        raise ValueError("there is no cell")
    return ends[1:]


def differing_ranges(bytes start, bytes cells, bytes differing, bytes stop):
    """Return the ranges before `stop` of the cells whose byte is not 0. Raises ValueError."""
    cdef list ranges = []
    for end, differs in zip(ends_of(start, cells), differing, strict=True):
        if differs and start < stop:
            ranges.append((ranges.pop()[0] if ranges and ranges[-1][1] == start else start, min(end, stop)))
        start = end
    return ranges


@cython.final
cdef class Export(Walk):
    """Gives the TableWriters `keys` and `items` about `bytes_max`. Raises ValueError for bad cells.

    The records of a cell are held back until it is known to differ, which takes at most one cell's worth."""

    cdef TableWriter keys, items
    cdef bytes cells
    cdef readonly bytes bound              # where the last cell ends
    cdef readonly bytearray differing      # a byte for each cell
    cdef char* differs                     # that of the cell at hand
    cdef const char* cell
    cdef const char* cells_end
    cdef uint32_t count
    cdef uint64_t digests, records, bytes_max
    cdef Buffer held, last_key, item_key

    def __init__(self, bytes start, bytes cells, uint64_t line_hlc, uint64_t bytes_max,
                 TableWriter keys not None, TableWriter items not None):
        ends = ends_of(start, cells)
        self.bound, self.differing = ends[-1], bytearray(len(ends))
        self.ranges, self.line_hlc, self.sees_items = [(start, self.bound)], line_hlc, True
        self.keys, self.items, self.bytes_max, self.cells = keys, items, bytes_max, cells
        self.differs = self.differing
        self.cell = self.cells
        self.cells_end = self.cell + len(cells)

    def __dealloc__(self):
        discard(&self.held)
        discard(&self.last_key)
        discard(&self.item_key)

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        cdef Digested digested
        cdef Entry entry
        while compare_keys(key, key_bytes, self.cell + CELL_HEAD_BYTES, load32(self.cell + 12)) >= 0:
            self.close_cell()
        digest_row(key, key_bytes, row, self.line_hlc, &digested)
        if digested.ripe_hlc < self.line_hlc:
            return 1
        copy_key(&self.last_key, key, key_bytes)
        give_entry(key, key_bytes, row, &entry)
        if not self.differs[0]:
            self.count += 1
            self.digests += digested.digest
            if self.matches():
                return 1
            if self.count < load32(self.cell) and (
                    self.held.used + key_bytes + row.value_bytes < 4 * CELL_BYTES_MAX):
                append(&self.held, &entry, sizeof(Entry))
                append(&self.held, key, key_bytes)
                append(&self.held, row.value, row.value_bytes)
                return 1
            self.release()
        self.add(&entry)
        return self.keys.size() + self.items.size() < self.bytes_max and self.records < RECORDS_MAX and (
            self.keys.raw_bytes + self.items.raw_bytes < RAW_PER_STORED * self.bytes_max)

    cdef inline bint matches(self) noexcept nogil:
        return self.count == load32(self.cell) and self.digests == load64(self.cell + 4)

    cdef int close_cell(self) except -1 nogil:
        if not self.differs[0] and not self.matches():
            self.release()
        self.count = self.digests = self.held.used = 0
        self.cell += CELL_HEAD_BYTES + load32(self.cell + 12)
        self.differs += 1
        return 0

    cdef int release(self) except -1 nogil:
        """The cell at hand differs: add what was held back."""
        cdef Entry entry
        cdef size_t at = 0
        self.differs[0] = 1
        while at < self.held.used:
            memcpy(&entry, self.held.at + at, sizeof(Entry))
            entry.key = self.held.at + at + sizeof(Entry)
            entry.value = entry.key + entry.key_bytes
            at += sizeof(Entry) + entry.key_bytes + entry.value_bytes
            self.add(&entry)
        self.held.used = 0
        return 0

    cdef int add(self, Entry* entry) except -1 nogil:
        self.records += 1
        if not is_item(entry.key, entry.key_bytes):
            return self.keys.add(entry)
        copy_key(&self.item_key, entry.key, entry.key_bytes)
        self.item_key.at[0] += <char>ITEM_BIT
        entry.key = self.item_key.at
        return self.items.add(entry)

    cdef int end(self) except -1 nogil:
        while self.cell < self.cells_end:
            self.close_cell()
        return 0

    def cut(self):
        """The walk has met damage. Add what is held back, and return the key behind the last record."""
        if not self.differs[0] and not self.matches():
            self.release()
        return text_of(&self.last_key) + b"\0" if self.last_key.used else self.ranges[0][0]


@cython.final
cdef class Sieve(Walk):
    """Judges the records of the Tables `keys` and `items`, either of which may be None, while it walks the
    receiver's own records in the `ranges` that they were sent for. Its `error` says if they cannot be right.

    `parcel` gets the records that the replica has to apply, and if it `packs_new` the new ones too. When
    that is full, `rest` is the key of the next such record. A Sieve with a `start` begins there and ends
    with its parcel. `writers`, one for each table, get all records that are not redundant.

    collections   prefix of the items -> how many of them are new
    is_stale      the receiver has a record below the line which the source has neither kept nor replaced"""

    cdef TableCursor keys, items
    cdef TableWriter keys_writer, items_writer
    cdef RangeDeletes range_deletes
    cdef bytes start, first, bound
    cdef const char* first_at
    cdef const char* bound_at
    cdef uint32_t first_bytes, bound_bytes
    cdef bint packs_new, has_begun, is_full, ends_early, is_item_next
    cdef const Entry* entry                # the next one of the tables, or NULL
    cdef const char* key                   # its key without the top bit
    cdef Buffer item_key, prefix
    cdef Parcel packed
    cdef uint64_t prefix_count
    cdef uint64_t[3] sizes                 # of keys and values, by Verdict
    cdef readonly uint64_t records, new_records, newest_hlc
    cdef readonly bytes rest
    cdef readonly dict collections
    cdef readonly bint is_stale

    def __init__(self, Table keys, Table items, list ranges, uint64_t line_hlc,
                 RangeDeletes range_deletes not None, bytes start=None, bint packs_new=False, writers=None):
        self.ranges, self.line_hlc, self.sees_items = ranges, line_hlc, True
        self.keys = None if keys is None else TableCursor(keys, None, READAHEAD_BYTES)
        self.items = None if items is None else TableCursor(items, None, READAHEAD_BYTES)
        self.keys_writer, self.items_writer = writers or (None, None)
        self.range_deletes, self.packs_new, self.collections = range_deletes, packs_new, {}
        self.start, self.ends_early = start, start is not None
        self.first, self.bound = (ranges[0][0], ranges[-1][1]) if ranges else (b"", b"")
        self.first_at, self.first_bytes = self.first, len(self.first)
        self.bound_at, self.bound_bytes = self.bound, len(self.bound)

    def __dealloc__(self):
        discard(&self.item_key)
        discard(&self.prefix)
        free(self.packed.at)

    @property
    def parcel(self):
        return self.packed.at[:self.packed.used] if self.packed.used else b""

    @property
    def new_bytes(self):
        return self.sizes[<int>NEW]

    @property
    def redundant_bytes(self):
        return self.sizes[<int>REDUNDANT]

    cdef int begin(self) except -1:
        cdef bytes start = self.start or b"", stored = start and bytes([start[0] | ITEM_BIT]) + start[1:]
        self.has_begun = True
        if self.keys is not None:
            self.keys.seek(start, len(start))
        if self.items is not None:
            self.items.seek(stored, len(stored))
            self.note_item_key()
        return self.choose_next()

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        cdef Digested own
        cdef int order = 1
        if not self.has_begun:
            with gil:
                self.begin()
        while self.entry != NULL and not self.is_done():
            order = compare_keys(self.key, self.entry.key_bytes, key, key_bytes)
            if order >= 0:
                break
            self.pass_entry(NULL, NULL)
        if self.is_done():
            return 0
        digest_row(key, key_bytes, row, self.line_hlc, &own)
        if order == 0:
            self.pass_entry(row, &own)
        else:
            self.note_surplus(&own)
        return 1

    cdef int end(self) except -1 nogil:
        if not self.has_begun:
            with gil:
                self.begin()
        while self.entry != NULL and not self.is_done() and not self.aborted:
            self.pass_entry(NULL, NULL)
        return self.close_prefix()

    cdef inline bint is_done(self) noexcept nogil:
        return self.is_full and self.ends_early

    cdef inline void note_surplus(self, const Digested* own) noexcept nogil:
        self.is_stale |= own.newest_hlc < self.line_hlc <= own.ripe_hlc

    cdef int pass_entry(self, const Row* there, const Digested* own) except -1 nogil:
        """Judge the next record, of which `there` is the receiver's version or NULL, and move on."""
        cdef Row row
        cdef Digested incoming
        cdef uint32_t key_bytes = self.entry.key_bytes
        self.check_entry()
        give_row(FOUND, self.entry, &row)
        digest_row(self.key, key_bytes, &row, self.line_hlc, &incoming)
        cdef Verdict verdict = self.judge(&row, &incoming, there, own)
        self.records += 1
        self.newest_hlc = max(self.newest_hlc, incoming.newest_hlc)
        self.sizes[<int>verdict] += key_bytes + <uint64_t>row.value_bytes
        if verdict == NEW:
            self.count_new()
        if verdict == MERGED or (verdict == NEW and self.packs_new):
            self.add_to_parcel(&row)
        if self.is_item_next:
            if verdict != REDUNDANT and self.items_writer is not None:
                self.items_writer.add(self.entry)
            self.items.advance()
            self.note_item_key()
        else:
            if verdict != REDUNDANT and self.keys_writer is not None:
                self.keys_writer.add(self.entry)
            self.keys.advance()
        return self.choose_next()

    cdef Verdict judge(self, const Row* row, const Digested* incoming, const Row* there,
                       const Digested* own) noexcept nogil:
        """The store keeps the version with the greater dot. That is the replica's rule too, provided that
        the winner is blind, and of an item both are. A large head and a leaf have effects of their own."""
        cdef Entry stored
        cdef uint32_t key_bytes = self.entry.key_bytes
        if there != NULL and own.digest == incoming.digest:
            return REDUNDANT
        if not self.is_item_next and ((is_head(row) and is_spread(row)) or (
                is_item_database(<uint8_t>self.key[3])
                and key_bytes != head_key_bytes(self.key) + CLAIM_BYTES)):
            return MERGED
        if there == NULL:
            return NEW
        give_entry(self.key, key_bytes, there, &stored)
        cdef bint is_newer = newer(self.entry, &stored)
        cdef uint64_t actor = row.actor if is_newer else there.actor
        if (row.actor | there.actor if self.is_item_next else actor) & 1:
            return MERGED
        if is_newer:
            return NEW
        self.note_surplus(own)
        return REDUNDANT

    cdef int check_entry(self) except -1 nogil:
        cdef uint32_t key_bytes = self.entry.key_bytes
        if not (is_stored_key(<const uint8_t*>self.key, key_bytes) and self.entry.hlc
                and is_item(self.key, key_bytes) == self.is_item_next
                and (self.entry.kind == PUT or self.entry.kind == DELETE)
                and not (self.entry.actor & 1 and self.entry.annotation)
                and compare_keys(self.key, key_bytes, self.first_at, self.first_bytes) >= 0
                and compare_keys(self.key, key_bytes, self.bound_at, self.bound_bytes) < 0):
            with gil:
                raise ValueError("a table has a record that was not asked for")
        if self.range_deletes.covers(self.entry):
            with gil:
                raise ValueError("a table has a record that is flushed or dropped here")
        return 0

    cdef int count_new(self) except -1 nogil:
        self.new_records += 1
        if not self.is_item_next:
            return 0
        cdef size_t size = item_prefix_bytes(self.key)
        if size != self.prefix.used or memcmp(self.key, self.prefix.at, size) != 0:
            self.close_prefix()
            copy_key(&self.prefix, self.key, <uint32_t>size)
        self.prefix_count += 1
        return 0

    cdef int close_prefix(self) except -1 nogil:
        if self.prefix_count:
            with gil:
                self.collections[text_of(&self.prefix)] = self.prefix_count
            self.prefix_count = 0
        return 0

    cdef int add_to_parcel(self, const Row* row) except -1 nogil:
        if self.packed.used < PARCEL_BYTES:
            pack(&self.packed, self.key, self.entry.key_bytes, row)
        elif not self.is_full:
            self.is_full = True
            with gil:
                self.rest = self.key[:self.entry.key_bytes]
        return 0

    cdef int note_item_key(self) except -1 nogil:
        if self.items.valid:
            if not self.items.entry.key_bytes or not <uint8_t>self.items.entry.key[0] & ITEM_BIT:
                with gil:
                    raise ValueError("a table of items has a key")
            copy_key(&self.item_key, self.items.entry.key, self.items.entry.key_bytes)
            self.item_key.at[0] -= <char>ITEM_BIT
        return 0

    cdef int choose_next(self) except -1 nogil:
        cdef bint has_key = self.keys is not None and self.keys.valid
        self.is_item_next = self.items is not None and self.items.valid and (not has_key or compare_keys(
            self.item_key.at, <uint32_t>self.item_key.used,
            self.keys.entry.key, self.keys.entry.key_bytes) < 0)
        if self.is_item_next:
            self.entry, self.key = &self.items.entry, self.item_key.at
        elif has_key:
            self.entry, self.key = &self.keys.entry, self.keys.entry.key
        else:
            self.entry = NULL
        return 0


def bytes_between(tables, bytes start, bytes end):
    """Return about how many bytes these tables have of start <= key < end, going by their segments."""
    cdef Table table
    cdef uint64_t total = 0
    for table in tables:
        total += offset_of(table, end) - offset_of(table, start)
    return total


cdef uint64_t offset_of(Table table, bytes key):
    cdef uint32_t segment = find_in_index(&table.top, key, <uint32_t>len(key))
    return load64(table.top.offsets + (<size_t>segment - 1) * 8) if segment else 0


def last_key_near(Table table, uint64_t offset):
    """Return the last key of a damaged block, or of its segment if the meta of that is damaged."""
    cdef uint32_t segment = 0, begin = 0
    places = table.segments()
    while segment + 1 < table.top.count and places[segment][0] < offset:
        begin = load32(table.top.key_ends + <size_t>segment * 4)
        segment += 1
    last_key = table.top.keys[begin:load32(table.top.key_ends + <size_t>segment * 4)]
    try:
        meta = table.read(table.source, Decompressor(), places[segment][0], places[segment][1], True)
    except DamagedFile:
        return last_key
    return next((key for key, at, _ in read_meta(bytes(meta), table.file_bytes)[2] if at == offset), last_key)
