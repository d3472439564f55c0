"""Counters and switches that every command touches, shared by all connections of a node."""

cimport cython

from cluster.errors import StoreError


cdef class Traffic:
    """Plain fields; the node's statistics read them, configuration and CLIENT PAUSE set them."""

    def __init__(self):
        self.slow_usec = 10000
        self.query_bytes_max = self.backlog_bytes_max = 1 << 30
        self.share_ns = self.unsent_bytes_max = 1 << 62      # without sockets: no end
        self.tracking = True
        self.woken, self.told, self.departing = [], [], []

    @cython.nonecheck(False)
    cdef bint has_room(self, Store store, int database, size_t command_bytes) except -1:
        """False: a write has to wait. Raises WriteRefused where the store takes none, but not on a node that
        has others: they store what it cannot (cluster/requests/writes.pyx). Raises CacheFull on any node."""
        if self.slow_links:
            return False
        if not (room_or_refusal(store) if self.replicated else store.room()):
            return False
        if self.quota is not None and not self.quota.admits(database, command_bytes):
            return False
        store.admitted_bytes += command_bytes
        return True


cdef int room_or_refusal(Store store) except -1:
    try:
        return store.room()
    except StoreError:
        return True
