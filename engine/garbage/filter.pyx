"""Compaction filters: they tell a flush or a compaction which entries to leave out, or to store smaller.

The engine's owner may know that a record is dead because of another one, as an item is when its collection
has been deleted. It sets `engine.schedule.make_filter` to a function `(probe, now_ms) -> Filter`, which is
called for each flush and compaction. A dropped entry leaves no tombstone, so an older version of its key may
show again: a filter must drop an entry only if the owner ignores all older versions too.

The probe shows only what will be durable when the step ends, so a crash cannot undo the reason for a drop.
`now_ms` is not later than the last flush, so no write in memory can have extended a deadline before it.

Source: the idea is RocksDB's CompactionFilter.
"""

from engine.entries.entry cimport newer


cdef class Filter:
    cdef int drops(self, const Entry* e) except -1 nogil:
        """Return 1 to leave the entry out. Keys ascend. Runs in the step's thread."""
        return 0

    cdef const Entry* shrunk(self, const Entry* e) except NULL nogil:
        """Return what to store for an entry that is not dropped: itself, or one with the same key and dot and
        a shorter value, which is lent until the next call."""
        return e


cdef class GarbageFilter(Filter):
    """Drops all that a rewrite of some tables can do without. `others` probes everything outside them.

    That is: what `owners` (a Filter or None) drops, what the probe's range deletes hide, versions that are
    replaced elsewhere, and tombstones and expired records below `drop_below_hlc` that hide nothing there."""

    def __init__(self, Probe others not None, Filter owners, uint64_t now_ms, uint64_t drop_below_hlc):
        self.others, self.owners = others, owners
        self.now_ms, self.drop_below_hlc = now_ms, drop_below_hlc

    cdef int drops(self, const Entry* e) except -1 nogil:
        cdef Entry other
        cdef bint purgeable = is_deleted_at(e, self.now_ms) and max(e.hlc, e.annotation) < self.drop_below_hlc
        if self.others.range_deletes.covers(e) or (self.owners is not None and self.owners.drops(e)):
            return 1
        if self.others.newest(e.key, e.key_bytes, 0 if purgeable else e.hlc, &other):
            return newer(&other, e)
        return purgeable

    cdef const Entry* shrunk(self, const Entry* e) except NULL nogil:
        return e if self.owners is None else self.owners.shrunk(e)
