"""What is left on disk of large collections that are no more.

DEL, SET, expiry and FLUSHALL write one small record, or nothing; the items of a collection stay and are
dead, since they are older than what their key holds now. Now and then a walk in a thread notes which
collections have items, and how old these are (`Leftovers`). Those that have dead ones get a range delete
each, which compaction carries out and then forgets. Reads look at every range delete there is, so a round
makes few, for those with the most items.
"""

from cluster.placement.keys cimport PREFIX_BYTES
from cluster.storage.store cimport FOUND, PENDING, Store, Walk
from cluster.versions.head cimport Head, is_head, read_head
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp

RANGES_PER_ROUND = 16
GROUPS_MAX = 100_000               # that one round looks at
FIRST_ITEM, END_OF_ITEMS = b"\x80", b"\xc0"


cdef class Leftovers(Walk):
    """`groups`: [[number of items, least hlc, what their keys begin with], ...]."""

    cdef readonly list groups
    cdef bytes prefix
    cdef const char* prefix_at
    cdef uint32_t prefix_bytes
    cdef uint64_t count, least_hlc

    def __init__(self):
        self.ranges, self.gentle = [(FIRST_ITEM, END_OF_ITEMS)], True
        self.groups, self.prefix = [], b""

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        cdef uint32_t size = PREFIX_BYTES + (<uint8_t>key[4] << 8 | <uint8_t>key[5]) + 1
        if row.tombstone or key_bytes < size:
            return 1
        if size != self.prefix_bytes or memcmp(key, self.prefix_at, size) != 0:
            with gil:
                self.end_group()
                self.prefix = key[:size]
                self.prefix_at, self.prefix_bytes = PyBytes_AS_STRING(self.prefix), size
            self.count, self.least_hlc = 0, row.hlc
        self.count += 1
        if row.hlc < self.least_hlc:
            self.least_hlc = row.hlc
        return 1

    def end_group(self):
        if self.prefix and len(self.groups) < GROUPS_MAX:
            self.groups.append((self.count, self.least_hlc, self.prefix))


cdef class Sweeper:
    """Of a node without others."""

    cdef Store store
    cdef object clock

    def __init__(self, store, clock):
        self.store, self.clock = store, clock

    def sweep(self, Leftovers found):
        """Delete what is dead of what a walk has found; the number of collections."""
        found.end_group()
        swept = 0
        for _, least_hlc, prefix in sorted(found.groups, reverse=True):
            born_hlc = self.born(prefix)
            if least_hlc < born_hlc and swept < RANGES_PER_ROUND:
                end = prefix[:-1] + bytes([prefix[-1] + 1])
                self.store.delete_range(prefix, end, prefix[3], born_hlc, 0)
                swept += 1
        return swept

    cdef uint64_t born(self, bytes prefix) except? 0:
        """What is older than this is dead."""
        cdef Row row
        cdef Head head
        cdef bytes stored = bytes([prefix[0] & 0x7F]) + prefix[1:-1]
        cdef int answer = self.store.read(PyBytes_AS_STRING(stored), <uint32_t>PyBytes_GET_SIZE(stored), &row)
        if answer == PENDING:
            return 1                       # the block comes with the next ones that are loaded
        if answer == FOUND and is_head(&row) and not row.tombstone and (
                row.deadline_ms == 0 or row.deadline_ms > self.clock.now_ms):
            head = read_head(&row)
            if head.tag == prefix[len(prefix) - 1]:
                return head.birth_hlc
        return self.clock.stamp()
