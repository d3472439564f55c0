"""A walk that collects records of large collections, a bounded number at a time."""

from cluster.items.liveness cimport Liveness
from cluster.placement.keys cimport is_item_database
from cluster.storage.store cimport Walk
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cluster.versions.version cimport version_from
from libc.stdint cimport uint8_t, uint32_t

RECORDS_PER_WALK, BYTES_PER_WALK = 16_000, 4 << 20


cdef class Listing(Walk):
    """Collects the `versions` of the items from `start` up to, but not, `end` that are no tombstones; or else
    those of the `leaves` there (leaves.py). `stopped_at` is where the next one begins."""

    cdef readonly list versions
    cdef Py_ssize_t records_left, bytes_left

    def __init__(self, bytes start, bytes end, *, bint leaves=False):
        self.ranges, self.sees_items, self.versions = [(start, end)], not leaves, []
        self.records_left, self.bytes_left = RECORDS_PER_WALK, BYTES_PER_WALK

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        if key_bytes > 3 and is_item_database(<uint8_t>key[3]) and (
                not row.tombstone if self.sees_items else is_head(row)):
            self.records_left -= 1
            self.bytes_left -= key_bytes + row.value_bytes
            with gil:
                self.versions.append(version_from(key[:key_bytes], row))
        return self.records_left > 0 and self.bytes_left > 0


cdef class Recount(Listing):
    """A Listing for an index. It leaves out what a cover has ended, and counts the `dead` records."""

    cdef Liveness liveness
    cdef readonly Py_ssize_t dead

    def __init__(self, bytes start, bytes end, dict cover):
        Listing.__init__(self, start, end)
        self.liveness = Liveness(None, None)
        self.liveness.use_cover(cover)

    def sees_remains(self):
        """An index counts what the store has, also while a lost range is being fetched."""
        return True

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        if row.tombstone or (not row.actor & 1 and self.liveness.is_covered(row)):
            self.dead += 1
            return 1
        return Listing.take(self, key, key_bytes, row)
