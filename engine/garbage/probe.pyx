"""Point lookups for background threads.

The engine's own lookups use the block cache and belong to the event loop. A Probe reads the files itself,
without the GIL and past the cache. It keeps the last bloom filter and block of each sorted run, so lookups in
ascending key order never read a block twice.
"""

from engine.coding.murmur cimport key_hash
from engine.entries.entry cimport newer
from engine.garbage.outlines cimport outline_of
from engine.memory.cursor cimport MemtableCursor, walk
from engine.memory.memtable cimport Memtable
from engine.memory.nodes cimport compare_keys, prefix_of
from engine.tables.bloom cimport bloom_may_hold
from engine.tables.cursor cimport TableCursor
from engine.tables.segment_meta cimport find_in_index
from engine.tables.table cimport Table
from libc.stdlib cimport calloc, free

from engine.entries.range_deletes import NONE
from engine.reading.lost_keys import loss_of

cdef uint64_t EVERYTHING = ~<uint64_t>0 - 1


cdef class Probe:
    """Looks keys up in `memtables` and in the tables of `version`, except those numbered in `without`.

    The memtables must be sealed, or pinned by a snapshot of `sequence`. Without a version it is not
    `complete`: a key that is not found may still exist. One thread at a time. A probe for estimates may ask
    for `outlines` in place of large values."""

    def __init__(self, version=None, memtables=(), RangeDeletes range_deletes=None, sequence=EVERYTHING,
                 without=frozenset(), bint outlines=False):
        self.sources = [MemtableSource(memtable, sequence) for memtable in memtables]
        self.range_deletes = NONE if range_deletes is None else range_deletes
        self.complete = version is not None
        if version is not None:
            runs = [*[[table] for table in version.levels[0]], *version.levels[1:]]
            runs = [[table for table in run if table.number not in without] for run in runs]
            self.sources += [RunSource(run, outlines) for run in runs if run]
            if version.losses:
                self.sources.append(LossSource(version.losses))
        self.source_at, self.source_count = addresses_of(self.sources), len(self.sources)

    def __dealloc__(self):
        free(self.source_at)

    cdef int newest(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc,
                    Entry* out) except -1 nogil:
        """Return 1 and lend the key's newest version until the next lookup, or return 0. Range deletes are
        ignored, and versions below `floor_hlc` may be missed. Raises DamagedFile, OSError."""
        cdef uint64_t hash = key_hash(key, key_bytes)
        cdef Entry other
        cdef Py_ssize_t i
        cdef bint found = False
        for i in range(self.source_count):
            if (<Source>self.source_at[i]).find(key, key_bytes, hash, floor_hlc, &other) and (
                    not found or newer(&other, out)):
                out[0], found = other, True
                floor_hlc = max(floor_hlc, other.hlc)
        return found

    cdef int read(self, const char* key, uint32_t key_bytes, Entry* out) except -1 nogil:
        """The same for the version that a reader would get: none if a range delete hides it."""
        return self.newest(key, key_bytes, 0, out) and not self.range_deletes.covers(out)


cdef class Source:
    """Holds at most one version of each key."""

    cdef int find(self, const char* key, uint32_t key_bytes, uint64_t hash, uint64_t floor_hlc,
                  Entry* out) except -1 nogil:
        return 0


cdef class LossSource(Source):
    """Raises LostRange for a key whose newest version may be lost."""

    cdef tuple losses

    def __init__(self, tuple losses):
        self.losses = losses

    cdef int find(self, const char* key, uint32_t key_bytes, uint64_t hash, uint64_t floor_hlc,
                  Entry* out) except -1 nogil:
        with gil:
            loss = loss_of(self.losses, key[:key_bytes], floor_hlc)
            if loss is not None:
                raise loss.as_error()
        return 0


cdef class MemtableSource(Source):
    """Searches the sorted copy of a bucket, since only the writer's thread may use the hash table."""

    cdef MemtableCursor low, high      # for each half of the keys, since a filter may look in both by turns

    def __init__(self, Memtable memtable not None, uint64_t sequence):
        self.low, self.high = walk(memtable, sequence), walk(memtable, sequence)

    cdef int find(self, const char* key, uint32_t key_bytes, uint64_t hash, uint64_t floor_hlc,
                  Entry* out) except -1 nogil:
        if prefix_of(key, key_bytes) < 0x8000:
            return find_in_bucket(self.low, key, key_bytes, out)
        return find_in_bucket(self.high, key, key_bytes, out)


cdef int find_in_bucket(MemtableCursor cursor, const char* key, uint32_t key_bytes,
                        Entry* out) except -1 nogil:
    cdef int prefix = prefix_of(key, key_bytes)
    if prefix != cursor.last_prefix:
        cursor.last_prefix = prefix
        cursor.load(prefix)
    cursor.at = cursor.place_of(key, key_bytes)
    if cursor.at >= cursor.count or not cursor.show():
        return 0
    out[0] = cursor.entry
    return compare_keys(key, key_bytes, out.key, out.key_bytes) == 0


cdef class RunSource(Source):
    """Disjoint tables in key order."""

    cdef list tables
    cdef void** table_at
    cdef Py_ssize_t count, opened
    cdef TableCursor cursor            # of the table at `opened`
    cdef bint outlines

    def __init__(self, list tables not None, bint outlines):
        self.outlines = outlines
        self.tables, self.count, self.opened = tables, len(tables), -1
        self.table_at = addresses_of(tables)

    def __dealloc__(self):
        free(self.table_at)

    cdef int find(self, const char* key, uint32_t key_bytes, uint64_t hash, uint64_t floor_hlc,
                  Entry* out) except -1 nogil:
        cdef Py_ssize_t place = self.place_of(key, key_bytes)
        if place == self.count or (<Table>self.table_at[place]).greatest_hlc < floor_hlc or (
                not (<Table>self.table_at[place]).may_span(key, key_bytes)):
            return 0
        if place != self.opened:
            with gil:
                self.cursor = TableCursor(self.tables[place], None, 0)
            self.opened = place
        if not self.may_hold(key, key_bytes, hash):
            return 0
        if self.outlines and outline_of(
                self.cursor, find_in_index(&self.cursor.meta.index, key, key_bytes), out):
            return compare_keys(key, key_bytes, out.key, out.key_bytes) == 0
        self.cursor.seek(key, key_bytes)
        out[0] = self.cursor.entry
        return self.cursor.valid and compare_keys(key, key_bytes, out.key, out.key_bytes) == 0

    cdef Py_ssize_t place_of(self, const char* key, uint32_t key_bytes) noexcept nogil:
        """Return the number of tables that end before the key."""
        cdef Py_ssize_t low = 0, high = self.count, middle
        while low < high:
            middle = (low + high) >> 1
            if compare_keys(key, key_bytes, (<Table>self.table_at[middle])._greatest,
                            (<Table>self.table_at[middle])._greatest_bytes) > 0:
                low = middle + 1
            else:
                high = middle
        return low

    cdef int may_hold(self, const char* key, uint32_t key_bytes, uint64_t hash) except -1 nogil:
        """Ask the bloom filter of the open table."""
        cdef uint32_t segment = find_in_index(&self.cursor.table.top, key, key_bytes)
        if segment >= self.cursor.table.top.count:
            return 0
        self.cursor._open_segment(segment)
        return bloom_may_hold(self.cursor.meta.filter, self.cursor.meta.lines, self.cursor.meta.probes, hash)


cdef void** addresses_of(list objects) except NULL:
    """Return an array that code without the GIL can index. The caller frees it."""
    cdef void** addresses = <void**>calloc(len(objects) + 1, sizeof(void*))
    if addresses == NULL:
        raise MemoryError
    for i, one in enumerate(objects):
        addresses[i] = <void*>one
    return addresses
