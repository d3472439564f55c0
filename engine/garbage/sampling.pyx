"""Estimates of how much of a table or a memtable is garbage. They run in any thread, without the GIL."""

from engine.coding.varint cimport load64
from engine.entries.entry cimport Entry
from engine.entries.range_deletes cimport RangeDeletes
from engine.garbage.filter cimport Filter, is_deleted_at
from engine.garbage.outlines cimport outline_of
from engine.memory.cursor cimport MemtableCursor, walk
from engine.memory.memtable cimport Memtable
from engine.tables.block_reader cimport DAMAGED, OVER, THERE, next_in_block
from engine.tables.cursor cimport TableCursor
from engine.tables.segment_meta cimport IndexView
from engine.tables.table cimport Table
from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    ENTRY_BYTES = 110          # that an entry may take in a memtable beside its key and value


def dropped_share(Table table not None, Filter filter not None, uint64_t blocks=32):
    """Return the share of the table's bytes that the filter drops, judged by so many blocks at even distances
    in the file. Raises DamagedFile, OSError."""
    cdef TableCursor cursor = TableCursor(table, None, 0)
    cdef double total = 0, share = 0
    cdef uint64_t sample, previous = NO_BLOCK
    with nogil:
        for sample in range(blocks):
            if enter_block(cursor, table.file_bytes * (2 * sample + 1) // (2 * blocks), &previous):
                share = share_of_block(cursor, filter)
            total += share
    return total / blocks


def live_bytes(Memtable memtable not None, uint64_t sequence, RangeDeletes range_deletes not None,
               Filter filter, uint64_t now_ms):
    """Return at most how much memory the readable entries of a pinned memtable need."""
    cdef MemtableCursor cursor = walk(memtable, sequence)
    cdef const Entry* e = &cursor.entry
    cdef uint64_t total = 0
    with nogil:
        cursor.seek("", 0)
        while cursor.valid:
            if not (is_deleted_at(e, now_ms) or range_deletes.covers(e) or (
                    filter is not None and filter.drops(e))):
                total += e.key_bytes + <uint64_t>e.value_bytes + ENTRY_BYTES
            cursor.advance()
    return total


cdef int enter_block(TableCursor cursor, uint64_t offset, uint64_t* previous) except -1 nogil:
    """Put the cursor on the first entry of the data block at a file offset, or of the last one before it.
    Return 0 instead, and read no data, if that block is the `previous` one, as is usual for large values.
    The entry of a large value is only its outline, and no block is open then."""
    cdef const IndexView* top = &cursor.table.top
    cdef uint32_t block
    cursor._open_segment(min(count_up_to(top, offset), top.count - 1))     # a meta follows its blocks
    block = max(<uint32_t>1, count_up_to(&cursor.meta.index, offset)) - 1
    if previous[0] == <uint64_t>cursor.segment << 32 | block:
        return 0
    previous[0] = <uint64_t>cursor.segment << 32 | block
    if outline_of(cursor, block, &cursor.entry):
        cursor.valid = True
        cursor.run_count = 0
        return 1
    cursor._open_run(block)
    cursor.block = block - 1
    cursor._enter_next()
    return 1


cdef int advance_in_block(TableCursor cursor) except -1 nogil:
    """Move to the next entry. At the end of its block the cursor becomes invalid, and reads no other."""
    cdef int step = next_in_block(&cursor.place, &cursor.entry) if cursor.run_count else OVER
    cursor.valid = step == THERE
    return cursor._damaged() if step == DAMAGED else 0


cdef uint32_t count_up_to(const IndexView* index, uint64_t offset) noexcept nogil:
    """Return how many of the index's blocks begin at or before the offset."""
    cdef uint32_t count = 0
    while count < index.count and load64(index.offsets + <size_t>count * 8) <= offset:
        count += 1
    return count


cdef double share_of_block(TableCursor cursor, Filter filter) except -1 nogil:
    """Return the share of keys and values that the filter drops, from the cursor to the end of its block."""
    cdef uint64_t size, seen = 0, dropped = 0
    while cursor.valid:
        size = cursor.entry.key_bytes + <uint64_t>cursor.entry.value_bytes + 1
        seen += size
        if filter.drops(&cursor.entry):
            dropped += size
        else:
            dropped += cursor.entry.value_bytes - filter.shrunk(&cursor.entry).value_bytes
        advance_in_block(cursor)
    return <double>dropped / seen if seen else 0
