"""Finds the next deadlines in the memtables and on disk, in a background thread.

Each table knows its earliest and latest deadline, so only tables that reach into the wanted time are read. A
newer version in another table is then not seen: the tracker checks each key again when it is due.
"""

import re

from cluster.storage.replica cimport slot_of
from cluster.versions.expiry cimport deadline_or_never, expiry_from
from engine.coding.murmur cimport key_hash
from engine.entries.entry cimport Entry
from engine.entries.marker cimport is_tombstone
from engine.memory.cursor cimport walk
from resp_kv.shell.expiry.queue cimport HASH_BITS, rank_of

from engine.errors import EngineError
from engine.reading.level_cursor import LevelCursor
from engine.reading.merge import MergeCursor

cdef uint64_t NEVER = ~<uint64_t>0


cdef class DeadlineScan:
    """Collects in `found` the earliest keys that rank above `after` and up to `until`. `later_ms` is the
    earliest deadline beyond `until`. It skips the slots whose byte in `slots` is 0. Made and closed on the
    loop; `run` is for any thread."""

    def __init__(self, engine, uint64_t after, uint64_t until, uint64_t bytes_max, bytes slots):
        view, self.slots = engine.view, slots
        self.snapshot, self.after, self.later_ms = engine.snapshot(), after, NEVER
        self.found = DeadlineQueue(bytes_max, until)
        cursors = [walk(memtable, self.snapshot.sequence) for memtable in (view.active, view.sealed)
                   if memtable is not None]
        for run in [*[[table] for table in view.version.levels[0]], *view.version.levels[1:]]:
            tables = [table for table in run if self.is_wanted(table.properties, until)]
            if tables:
                cursors.append(LevelCursor(tables, None, engine.options.scan_readahead_bytes))
        self.cursor = MergeCursor(cursors, view.range_deletes)

    def is_wanted(self, properties, uint64_t until):
        if not properties.expiring or properties.greatest_deadline_ms < self.after >> HASH_BITS:
            return False
        if properties.least_deadline_ms <= until >> HASH_BITS:
            return True
        self.later_ms = min(self.later_ms, <uint64_t>properties.least_deadline_ms)
        return False

    def run(self):
        """A damaged table ends the scan: `error` says so, and the keys behind the damage are missing."""
        cdef int first, end
        try:
            for run in re.finditer(b"\1+", self.slots):
                first, end = run.span()
                with nogil:
                    self.collect(first, end)
        except (EngineError, OSError, MemoryError) as error:
            self.error, self.later_ms = error, 0

    cdef int collect(self, int first_slot, int end_slot) except -1 nogil:
        cdef const Entry* e = &self.cursor.entry
        cdef uint64_t hash, rank
        cdef uint8_t[2] start = [first_slot >> 8, first_slot & 255]
        self.cursor.seek(<const char*>start, 2)
        while self.cursor.valid and not self.aborted and slot_of(e.key) < end_slot:
            if deadline_or_never(expiry_from(e.deadline_ms)) and not is_tombstone(e) and (
                    is_user_key(e.key, e.key_bytes)):
                hash = key_hash(e.key, e.key_bytes)
                rank = rank_of(e.deadline_ms, hash)
                if rank > self.found.limit:
                    self.later_ms = min(self.later_ms, e.deadline_ms)
                elif rank > self.after:
                    self.found.add(e.key, e.key_bytes, hash, e.deadline_ms)
            self.cursor.advance()
        return 0

    def close(self):
        self.cursor = None
        self.snapshot.close()
