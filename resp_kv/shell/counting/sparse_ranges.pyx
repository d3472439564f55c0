"""Lets SCAN, KEYS and RANDOMKEY skip the ranges of a database in which most records are dead.

Tombstones and expired records stay until a compaction may drop them: on a cluster for two rounds of repair,
and for as long as a replica is away. A page of keys has to pass them all. Where it has met several for each
live key, its range is remembered with a list of the live ones. Writes add to that list, and later pages look
the listed keys up instead of walking. So the list may have too many keys, but never too few.

It is only a cache. All of it is dropped when it outgrows its memory, or when the writes since its last use
have cost about as much as another walk would.

    position    database u8 | slot u16 | bucket u8
"""

from cluster.collections.big_endian cimport number_at
from cluster.collections.tree cimport Place, item_at, step
from cluster.placement.keys cimport BUCKET_PREFIX_BYTES, DATABASE_AT, PREFIX_BYTES, stored_key
from engine.entries.entry cimport FOUND, NEEDS_DISK, PUT
from libc.stdint cimport uint8_t, uint32_t
from resp_kv.shell.expiry.scan cimport is_user_key

from bisect import bisect_left, bisect_right

from engine.errors import NeedsDisk

DEAD_PER_KEY, DEAD_MIN = 2, 16             # that make the range of a page sparse
MEMTABLE_SHARE, BYTES_MIN = 64, 1 << 20

cdef enum:
    KEY_EXTRA_BYTES = 80                   # that a listed key takes in memory, and so does a range
    LOOKUPS_MAX = 2000                     # of a page
    COLD_LOOKUPS_MAX = 32
    WRITES_MIN = 1000
    DEAD_PER_WRITE = 4                     # a walk passes about so many in the time of one `note`


cdef class SparseRanges:
    """Belongs to the loop. While it has any `bytes`, the store calls `note` before each write. It calls
    `clear` when records have come in another way. `deadlines` say when a key expires."""

    def __init__(self, Engine engine not None, Deadlines deadlines not None):
        self.engine, self.deadlines = engine, deadlines
        self.clear()

    def clear(self):
        self.bounds, self.keys, self.cleared_sequence = [], Tree(), self.engine.sequence
        self.bytes = self.dead_count = self.write_count = self.judged_ms = 0

    cdef int note(self, const Entry* entry) except -1:
        if entry.kind != PUT or not is_user_key(entry.key, entry.key_bytes):
            return 0
        self.write_count += 1
        if bisect_right(self.bounds, position_of(entry.key[DATABASE_AT], entry.key)) & 1:
            self.add(entry.key[:entry.key_bytes])
        if self.write_count > WRITES_MIN + self.dead_count // DEAD_PER_WRITE or self.bytes > bytes_max(self):
            self.clear()
        return 0

    cdef int add(self, bytes key) except -1:
        if self.keys.put(position_of(key[DATABASE_AT], key), key, None):
            self.bytes += len(key) + KEY_EXTRA_BYTES
        return 0

    def may_serve(self, uint64_t now_ms, snapshot):
        """Return whether `page` may be used at this time, in place of a snapshot or None."""
        return now_ms >= self.judged_ms and not self.engine.losses and (
            snapshot is None or self.cleared_sequence < snapshot.sequence == self.engine.sequence)

    def page(self, walk, bytes start, bytes end, Py_ssize_t limit, uint8_t database, uint64_t now_ms):
        """Return (names, next start or None) between the beginnings of two buckets. `walk` is the engine's
        `page_names` with these arguments, and this raises what that does."""
        first, behind = position_of(database, start), position_of(database, end)
        index = bisect_right(self.bounds, first)
        if index & 1:
            names, following = self.look_up(first, min(behind, self.bounds[index]), limit, now_ms)
            return names, None if following == behind else following.to_bytes(4, "big")[1:]
        dead_counts = []
        names, following = walk(skip=PREFIX_BYTES, note_dead=dead_counts.append)
        if dead_counts[0] >= DEAD_MIN + DEAD_PER_KEY * len(names) and 2 * self.bytes < bytes_max(self):
            for name in names:
                self.add(stored_key(database, name))
            self.add_range(first, position_of(database, following or end))
            self.dead_count += dead_counts[0]
            self.judged_ms, self.write_count = now_ms, 0
        return names, following

    def add_range(self, first, behind):
        low, high = bisect_left(self.bounds, first), bisect_right(self.bounds, behind)
        outer = ([] if low & 1 else [first]) + ([] if high & 1 else [behind])
        self.bounds[low:high] = outer
        self.bytes += (len(outer) - (high - low)) * KEY_EXTRA_BYTES // 2

    def look_up(self, uint64_t first, uint64_t behind, Py_ssize_t limit, uint64_t now_ms):
        """Return the names that live in whole buckets from `first` on, and the position behind these."""
        cdef Place place = self.keys.at(self.keys.rank(first, None, False))
        cdef list live = [], dead = [], cold = []          # of (position, stored key)
        cdef uint64_t position = first
        cdef bytes key
        cdef Entry entry
        cdef int answer
        while place.leaf != NULL and item_at(place).number < behind:
            if item_at(place).number != position and (
                    len(live) + len(cold) >= limit or len(live) + len(dead) >= LOOKUPS_MAX
                    or len(cold) >= COLD_LOOKUPS_MAX):
                behind = item_at(place).number
                break
            position, key = item_at(place).number, <bytes>item_at(place).text
            answer = self.engine.lookup_from(key, <uint32_t>len(key), 0, &entry)
            if answer == NEEDS_DISK:
                cold.append((position, key))
            elif answer == FOUND and entry.kind == PUT and not 0 < self.deadlines.of(&entry) <= now_ms:
                live.append((position, key))
            else:
                dead.append((position, key))
            step(&place)
        self.judged_ms, self.write_count = now_ms, 0
        self.remove(dead)
        if cold:
            behind = cold[0][0]
        names = [key[PREFIX_BYTES:] for position, key in live if position < behind]
        if cold and not names:
            raise NeedsDisk("a page of keys")
        return names, behind

    def remove(self, list dead):
        for position, key in dead:
            self.keys.remove(position, key)
            self.bytes -= len(key) + KEY_EXTRA_BYTES
        self.dead_count += len(dead)


cdef inline uint64_t position_of(uint8_t database, const char* key) noexcept:
    return <uint64_t>database << 8 * BUCKET_PREFIX_BYTES | number_at(key, BUCKET_PREFIX_BYTES)


cdef int64_t bytes_max(SparseRanges ranges) except -1:
    return max(<int64_t>BYTES_MIN, <int64_t>ranges.engine.memtable_bytes // <int64_t>MEMTABLE_SHARE)
