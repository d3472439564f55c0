"""Lets estimates of garbage do without the bytes of large values.

Such a value has a block to itself, and each estimate looks at dozens of blocks. Its *outline* is its entry
with a stand-in for the value. A table never changes, so the block is read only for the first outline.
"""

import threading

from engine.coding.varint cimport load32, load64
from engine.entries.entry cimport Entry
from engine.tables.cursor cimport TableCursor
from engine.tables.segment_meta cimport IndexView
from libc.stdint cimport uint32_t
from libc.string cimport memcpy

cdef enum:
    LARGE_BYTES = 64 << 10     # of a stored block, and of the stand-in
    KEPT_MAX = 16384           # outlines in a process; they take about 300 bytes each

cdef char[LARGE_BYTES] stand_in
cdef dict kept = {}            # the oldest first
cdef object keeping = threading.Lock()


cdef int outline_of(TableCursor cursor, uint32_t block, Entry* out) except -1 nogil:
    """Return 1 and lend the outline of a block in the cursor's open segment, or 0 if the block has none."""
    cdef const IndexView* index = &cursor.meta.index
    cdef uint32_t key_at
    if block >= index.count or load32(index.lengths + <size_t>block * 4) < LARGE_BYTES:
        return 0
    with gil:
        if not recall(cursor, block, out):
            return 0
    key_at = load32(index.key_ends + <size_t>block * 4 - 4) if block else 0
    out.key = index.keys + key_at
    out.key_bytes = load32(index.key_ends + <size_t>block * 4) - key_at
    out.value = stand_in
    out.value_bytes = LARGE_BYTES
    return 1


cdef int recall(TableCursor cursor, uint32_t block, Entry* out) except -1:
    """The stamp tells a table from an earlier file with its path."""
    name = cursor.table.path, cursor.table.greatest_hlc, load64(cursor.meta.index.offsets + <size_t>block * 8)
    cdef bytes fields = kept.get(name)
    if fields is None:
        fields = read_fields(cursor, block)
        with keeping:
            kept[name] = fields
            if len(kept) > KEPT_MAX:
                del kept[next(iter(kept))]
    memcpy(out, <char*>fields, len(fields))
    return len(fields) > 0


cdef bytes read_fields(TableCursor cursor, uint32_t block):
    """Return the Entry of a block, or nothing if it has others, or if its value holds versions of its own.
    A large value ends its block."""
    cursor._open_run(block)
    cursor.block = block - 1
    cursor._enter_next()
    if not cursor.valid or cursor.entry.value_bytes < LARGE_BYTES or cursor.entry.actor & 1:
        return b""
    return (<char*>&cursor.entry)[:sizeof(Entry)]
