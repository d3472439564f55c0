"""What the databases of a node have in common."""

from cluster.collections.deadline_index import FieldSchedule
from cluster.placement.keys cimport KEY_BYTES_MAX, PREFIX_BYTES, SLOTS
from libc.stdlib cimport free, malloc


cdef class Shared:
    """What the databases of a node have in common: store, clock, actor, limits and counters.

    `shown`: (first, last) slots, ascending, whose keys SCAN, KEYS, DBSIZE and RANDOMKEY walk over: on a
    cluster those that this node is told of as the master of, so that the sum over nodes is right. (Of a whole
    database one node is asked, for all keys.)
    """

    def __cinit__(self):
        self.stored = <uint8_t*>malloc(PREFIX_BYTES + KEY_BYTES_MAX)
        if self.stored == NULL:
            raise MemoryError

    def __dealloc__(self):
        free(self.stored)

    def __init__(self, Store store, Clock clock, uint64_t actor, int64_t pair_bytes_max):
        self.store, self.clock, self.actor = store, clock, actor
        self.pair_bytes_max = pair_bytes_max
        self.shown = ((0, SLOTS - 1),)
        self.siblings_max, self.clock_entries_max = 100, 10
        self.packed_items_max, self.packed_bytes_max = 64, 1024
        self.field_schedule = FieldSchedule()

    @property
    def hits(self):
        return self.lookups.hits

    @property
    def misses(self):
        return self.lookups.misses

    @property
    def cache_hits(self):
        return self.cache_lookups.hits

    @property
    def cache_misses(self):
        return self.cache_lookups.misses

    def use_caches(self, bytes modes):
        """Count the lookups of those physical databases apart whose byte is not 0."""
        for database, mode in enumerate(modes):
            self.is_cache[database] = mode

    def set_aside(self, Py_ssize_t records, Py_ssize_t text_bytes):
        """Space for records with so many bytes of clients' keys and values, so that a full disk refuses all
        of them or none. Raises WriteRefused."""
        self.store.set_aside(records, records * (PREFIX_BYTES + 1) + text_bytes)

    def on_the_spot(self, run, *arguments):
        """run(*arguments), of which no read raises NeedsDisk: it waits for the disk, and all wait for it."""
        cdef bint before = self.synchronous
        self.synchronous = True
        try:
            return run(*arguments)
        finally:
            self.synchronous = before
