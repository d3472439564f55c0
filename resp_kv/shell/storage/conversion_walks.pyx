"""The passes over all records that a single node makes when it founds a cluster (conversion.py,
relocation.py). They are compiled, so that no key becomes a Python object.

Each walk ends after a portion, so that the node keeps answering. `stopped_at` is where the next one begins.
"""

from cluster.placement.keys cimport DATABASE_AT, ITEM_BIT, KEY_BYTES_MAX, PREFIX_BYTES, encode_key
from cluster.storage.store cimport Store, Walk
from cluster.versions.head cimport is_head, is_spread
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef enum:
    PORTION_RECORDS = 10_000
    PORTION_BYTES = 1 << 20


cdef class KeyCopy(Walk):
    """Stores each key of `ranges` again in another physical database, with its dot and its deadline.

    `targets` has a byte for each physical database: the new number, or the same one if its keys stay.
    Tombstones are left out, since there is nothing that they could hide in the new database."""

    cdef Store store
    cdef uint8_t[256] targets
    cdef uint8_t[PREFIX_BYTES + KEY_BYTES_MAX] stored
    cdef uint64_t seen, bytes_seen
    cdef readonly uint64_t copied

    def __init__(self, Store store not None, bytes targets, list ranges):
        cdef int number
        self.store, self.ranges = store, ranges
        for number in range(256):
            self.targets[number] = targets[number]

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        cdef uint8_t database = <uint8_t>key[DATABASE_AT]
        cdef uint32_t size
        if self.targets[database] != database and not row.tombstone:
            size = encode_key(self.stored, self.targets[database], <const uint8_t*>key + PREFIX_BYTES,
                              key_bytes - PREFIX_BYTES)
            with gil:
                self.store.write(<const char*>self.stored, size, row)
            self.copied += 1
        self.seen += 1
        self.bytes_seen += key_bytes + row.value_bytes
        return self.seen < PORTION_RECORDS and self.bytes_seen < PORTION_BYTES


cdef class LargeHeads(Walk):
    """Collects the stored `keys` of the large collections from `start` up to, but not, `end`."""

    cdef readonly list keys
    cdef uint64_t seen

    def __init__(self, bytes start, bytes end):
        self.ranges, self.keys = [(start, end)], []

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        if not row.tombstone and is_head(row) and is_spread(row):
            with gil:
                self.keys.append(key[:key_bytes])
        self.seen += 1
        return self.seen < PORTION_RECORDS


cdef class RewrittenBytes(Walk):
    """Adds up, in one portion, the uncompressed size of what will be written again: the items of all large
    collections, and the keys that a KeyCopy with these `targets` copies."""

    cdef uint8_t[256] targets
    cdef readonly uint64_t total

    def __init__(self, bytes targets):
        cdef int number
        self.ranges = [(b"", b"\x40"), (b"\x80", b"\xc0")]
        for number in range(256):
            self.targets[number] = targets[number]

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        cdef uint8_t database = <uint8_t>key[DATABASE_AT]
        if not row.tombstone and (<uint8_t>key[0] & ITEM_BIT or self.targets[database] != database):
            self.total += key_bytes + row.value_bytes
        return 1
