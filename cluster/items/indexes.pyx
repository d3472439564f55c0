"""The indexes (index.pyx) that a node has open. They share one budget, and are saved at the end of a turn."""

from cluster.items.layout cimport stored_at
from cluster.placement.keys cimport KIND_BYTES, owner_of
from cluster.storage.shared cimport Shared
from cluster.storage.store cimport Store
from cluster.versions.expiry cimport expiry_from
from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t

from cluster.items.scan import Scan
from cluster.placement.keys import head_key


cdef class Indexes:
    """`env` is the node's Environment."""

    def __init__(self, env, Replica replica):
        self.env, self.replica, self.held = env, replica, {}
        self.residents = Residents(Shared(env.store, env.clock, 0, 0))

    cpdef ItemIndex of(self, bytes items):
        """Return the index of the items under a prefix. Waits for the disk, and raises StoreError."""
        cdef ItemIndex index = self.held.get(items)
        if index is not None and not index.is_damaged:
            return index
        try:
            if index is None:
                index = ItemIndex(self, self.residents, items, self.replica.swept_hlc[owner_of(items[3])])
                self.held[items] = index
                index.open()
            else:
                index.count_again()
        except BaseException:
            index.close()
            raise
        return index

    cdef ItemIndex if_stored(self, bytes items):
        """Return that index if it need not be made first, else None."""
        if items in self.held or self.env.store.fetch(
                stored_at(head_key(items)) + items[-KIND_BYTES:]) is not None:
            return self.of(items)
        return None

    def begin_scan(self, ItemIndex index):
        Scan(self.env, index).begin()

    def forget(self, ItemIndex index):
        if self.held.get(index.items) is index:
            del self.held[index.items]

    def discard(self, bytes items):
        """Close the index of a prefix and delete its root, so that its next use counts the items again."""
        cdef Store store = self.env.store
        cdef bytes key = stored_at(head_key(items)) + items[-KIND_BYTES:]
        cdef Row row = Row(NULL, 0, 0, 0, expiry_from(0), 0, True)
        if items in self.held:
            self.held[items].close()
        stamp, root = store.fetch_stamped(key)
        if root is not None:
            row.hlc = max(self.env.clock.last, stamp + 1)
            store.write(key, <uint32_t>len(key), &row)

    def open_prefixes(self):
        return list(self.held)

    def close_where(self, is_gone):
        """Close the indexes for whose stored key `is_gone` is true, because their records are deleted."""
        for index in list(self.held.values()):
            if is_gone(index.stored):
                index.close()

    def tick(self):
        """Bring the cache down to its budget, also where no write comes."""
        if self.held or self.residents.cache.discarded:
            self.residents.end_turn()
