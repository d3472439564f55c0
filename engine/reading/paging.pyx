"""Pages: portions of a walk over the keys that fit into one turn of an event loop.

A page reads memory and cache only: its cursor was made with `loads`. What it lacks is noted there, and it
raises NeedsDisk, unless it has something to give already. It looks at a bounded number of entries, so that
a stretch of tombstones, of what FLUSHALL has deleted, or of another database's keys ends in a short page, not
in a long turn.
"""

from engine.entries.deadlines cimport Deadlines, deadline_by
from engine.entries.entry cimport COVERED, NEEDS_DISK, PUT, Entry
from engine.entries.record cimport make_record
from engine.memory.cursor cimport MemtableCursor
from engine.memory.nodes cimport prefix_of
from engine.reading.merge cimport MergeCursor
from engine.tables.loads cimport Loads
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp

from engine.errors import NeedsDisk

# Entries that a page looks at, wanted or not: about a millisecond.
cdef Py_ssize_t PAGE_ENTRIES_MAX = 4096
cdef enum:
    PAGE_BYTES_MAX = 1 << 20   # a page of records ends behind the one that reaches this
    ENTRY_BYTES = 256          # in a page of names, so much of a value counts as one more entry
    RUN_MAX = 32               # after so many keys in a row that are not chosen, it jumps
    JUMP_ENTRIES = 64          # what a jump counts as


cdef inline bint below(const Entry* e, const char* bound, uint32_t bound_bytes) noexcept nogil:
    """Whether the entry's key is before `bound`; an empty bound is no bound."""
    cdef uint32_t shared = e.key_bytes if e.key_bytes < bound_bytes else bound_bytes
    cdef int order = memcmp(e.key, bound, shared)
    return bound_bytes == 0 or order < 0 or (order == 0 and e.key_bytes < bound_bytes)


cdef inline bint chosen(const Entry* e, int offset, int byte) noexcept nogil:
    return offset < 0 or (<uint32_t>offset < e.key_bytes and <uint8_t>e.key[offset] == byte)


cdef int seek(MergeCursor cursor, bytes start, bytes end) except -1:
    """A memtable would sort its first bucket behind the end, however large, to show a key nobody wants."""
    for source in cursor._cursors:
        if end and isinstance(source, MemtableCursor):
            (<MemtableCursor>source).last_prefix = prefix_of(end, len(end))
    return cursor.seek(start, len(start))


cdef int jump(MergeCursor cursor, int offset, int byte) except -1:
    """From a key that is not chosen, past all that agree with it up to and including `offset`."""
    cdef Entry* e = &cursor.entry
    if e.key_bytes <= <uint32_t>offset or <uint8_t>e.key[offset] == 0xFF:
        return cursor.advance()
    cdef bytes target = e.key[:offset] + bytes([max(byte, <uint8_t>e.key[offset] + 1)])
    return cursor.seek(target, len(target))


def page_records(MergeCursor cursor, Loads loads, bytes start, bytes end, Py_ssize_t limit, int offset,
                 int byte, bint tombstones):
    """See Engine.page."""
    cdef Entry* e = &cursor.entry
    cdef const char* bound = end
    cdef uint32_t bound_bytes = len(end)
    cdef Py_ssize_t looked_at = 0, found_bytes = 0
    cdef list found = []
    if seek(cursor, start, end) == NEEDS_DISK:
        cursor.hold(loads)
        raise NeedsDisk("a page of records")
    while cursor.valid and below(e, bound, bound_bytes):
        if len(found) >= limit or looked_at >= PAGE_ENTRIES_MAX or found_bytes >= PAGE_BYTES_MAX:
            return found, e.key[:e.key_bytes]
        looked_at += 1
        if (e.kind == PUT or (tombstones and e.kind != COVERED)) and chosen(e, offset, byte):
            found.append(make_record(e))
            found_bytes += e.key_bytes + e.value_bytes
        if cursor.advance() == NEEDS_DISK:
            if found:
                return found, found[len(found) - 1].key + b"\0"
            cursor.hold(loads)
            raise NeedsDisk("a page of records")
    return found, None


def page_names(MergeCursor cursor, Loads loads, bytes start, bytes end, Py_ssize_t limit, int offset,
               int byte, uint64_t now_ms, uint32_t whole, uint32_t skip, Deadlines deadlines):
    """See Engine.page_names. The number of dead records is a third result."""
    cdef Entry* e = &cursor.entry
    cdef const char* bound = end
    cdef uint32_t bound_bytes = len(end)
    cdef Py_ssize_t looked_at = 0, complete = 0, run = 0, dead_count = 0
    cdef int step
    cdef bytes group = b""
    cdef list found = []
    if seek(cursor, start, end) == NEEDS_DISK:
        cursor.hold(loads)
        raise NeedsDisk("a page of keys")
    while cursor.valid and below(e, bound, bound_bytes):
        if (len(group) != whole or e.key_bytes < whole
                or memcmp(e.key, <const char*>group, whole) != 0):
            complete = len(found)
            group = e.key[:min(whole, e.key_bytes)]
            if complete >= limit or looked_at >= PAGE_ENTRIES_MAX:
                return found, group, dead_count
        looked_at += 1 + e.value_bytes // ENTRY_BYTES
        run = 0 if chosen(e, offset, byte) else run + 1
        if (e.kind == PUT and chosen(e, offset, byte) and e.key_bytes >= skip
                and not 0 < deadline_by(deadlines, e) <= now_ms):
            found.append(e.key[skip:e.key_bytes])
        elif run == 0:
            dead_count += 1
        if run < RUN_MAX:
            step = cursor.advance()
        else:
            step, run, looked_at = jump(cursor, offset, byte), 0, looked_at + JUMP_ENTRIES
        if step == NEEDS_DISK:
            if complete:
                return found[:complete], group, dead_count
            cursor.hold(loads)
            raise NeedsDisk("a page of keys")
    return found, None, dead_count
