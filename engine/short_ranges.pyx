"""Reads of a few hundred neighbouring records, cheap enough for the event loop.

Unlike a page (reading/paging.pyx), such a read sorts no whole memtable bucket, opens only the tables that
overlap the range, and returns the whole range or nothing.
"""

from engine.engine cimport Engine
from engine.entries.entry cimport NEEDS_DISK, PUT, Entry
from engine.memory.nodes cimport compare_keys
from engine.reading.level_cursor cimport LevelCursor
from engine.reading.merge cimport MergeCursor
from engine.tables.cursor cimport FILL, TableCursor
from engine.tables.loads cimport Loads

from bisect import bisect_left

from engine.errors import NeedsDisk
from engine.memory.bucket_order import MemtableOrder
from engine.reading.level_cursor import greatest_key
from engine.reading.lost_keys import check_range

READAHEAD_BYTES = 64 << 10
READAHEAD_BYTES_PER_RECORD = 256
MISSING = object()


cdef class RangeReader:
    """Belongs to the engine's thread."""

    cdef Engine engine
    cdef list orders               # a MemtableOrder for each memtable of the view
    cdef readonly Py_ssize_t passed        # entries that the last `read` has met, tombstones included

    def __init__(self, Engine engine):
        self.engine, self.orders = engine, []

    def read(self, bytes start, bytes end, Py_ssize_t skip, bint wait, bint dots=False,
             Py_ssize_t limit=0, Py_ssize_t count=0):
        """Return [key, value, ...] of the records with start <= key < end, each key without its first `skip`
        bytes. Both bounds must begin with the same two bytes. Raises NeedsDisk unless it may `wait`.

        With `dots`, hlc and actor follow each value. With a `limit`, return None where more entries than that
        lie in the range, tombstones included. With a `count`, return only the first so many."""
        self.engine.check_open()
        if self.engine.losses and not self.engine.reads_remains(start):
            check_range(self.engine.losses, start, end)
        readahead = min(count * READAHEAD_BYTES_PER_RECORD or READAHEAD_BYTES, READAHEAD_BYTES)
        cdef MergeCursor cursor = self.cursor(start, end, self.engine.loads, readahead)
        found = records_in(cursor, start, end, skip, dots, limit, count, &self.passed)
        if found is not MISSING:
            return found
        if wait:
            cursor = self.cursor(start, end, None, readahead)
            return records_in(cursor, start, end, skip, dots, limit, count, &self.passed)
        cursor.hold(self.engine.loads)
        raise NeedsDisk("a range of records")

    def count(self, bytes start, bytes end, Py_ssize_t limit):
        """Return how many entries `read` would meet, but at most `limit` + 1. Raises NeedsDisk."""
        self.engine.check_open()
        cdef MergeCursor cursor = self.cursor(start, end, self.engine.loads, READAHEAD_BYTES, limit + 1)
        cdef Py_ssize_t count = 0
        cdef int step = cursor.seek(start, len(start))
        while count <= limit and cursor.valid and (
                compare_keys(cursor.entry.key, cursor.entry.key_bytes, end, len(end)) < 0):
            count += 1
            step = cursor.advance()
        if step == NEEDS_DISK and count <= limit:
            raise NeedsDisk("a range of records")
        return count

    cdef MergeCursor cursor(self, bytes start, bytes end, Loads loads, readahead, Py_ssize_t enough=0):
        cdef int cached = 0 if loads is not None else FILL
        view = self.engine.view
        cursors = [order.cursor(self.engine.sequence, start, end, enough) for order in self.current_orders()]
        cursors = [cursor for cursor in cursors if cursor is not None]
        levels = view.version.levels
        for table in levels[0]:
            if table.properties.least_key < end and table.properties.greatest_key >= start:
                cursors.append(TableCursor(table, loads, readahead, cached))
        for level in levels[1:]:
            place = bisect_left(level, start, key=greatest_key) if level else 0
            if place < len(level) and level[place].properties.least_key < end:
                cursors.append(LevelCursor(level, loads, readahead, cached))
        return MergeCursor(cursors, view.range_deletes, shows_covered=True)

    cdef list current_orders(self):
        memtables = [one for one in (self.engine.view.active, self.engine.view.sealed) if one is not None]
        if memtables != [order.memtable for order in self.orders]:
            known = {order.memtable: order for order in self.orders}
            self.orders = [known.get(memtable) or MemtableOrder(memtable) for memtable in memtables]
        return self.orders


cdef object records_in(MergeCursor cursor, bytes start, bytes end, Py_ssize_t skip, bint dots,
                       Py_ssize_t limit, Py_ssize_t count, Py_ssize_t* passed):
    """MISSING if a block is missing."""
    passed[0] = 0
    cdef Entry* entry = &cursor.entry
    cdef list found = []
    cdef int step = cursor.seek(start, len(start))
    while cursor.valid and compare_keys(entry.key, entry.key_bytes, end, len(end)) < 0:
        passed[0] += 1
        if 0 < limit < passed[0]:
            return None
        if entry.kind == PUT:
            found.append(entry.key[skip:entry.key_bytes])
            found.append(entry.value[:entry.value_bytes])
            if dots:
                found.append(entry.hlc)
                found.append(entry.actor)
            count -= 1
            if count == 0:
                return found
        step = cursor.advance()
    return MISSING if step == NEEDS_DISK else found
