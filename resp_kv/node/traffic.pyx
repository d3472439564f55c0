"""Counters and switches that every command touches, shared by all connections of a node."""

from cluster.errors import StoreError


cdef class Traffic:
    """Plain fields; the node's statistics read them, configuration and CLIENT PAUSE set them."""

    def __init__(self):
        self.slow_usec = 10000
        self.query_bytes_max = self.backlog_bytes_max = 1 << 30
        self.share_ns = self.unsent_bytes_max = 1 << 62      # without sockets: no end
        self.tracking = True
        self.woken, self.told, self.departing = [], [], []

    cdef bint has_room(self, Store store, size_t command_bytes) except -1:
        """False: a write has to wait. Raises WriteRefused where the store takes none, but not on a node that
        has others: they store what it cannot (cluster/requests/writes.pyx)."""
        if self.slow_links:
            return False
        try:
            if not store.room():
                return False
        except StoreError:
            if not self.replicated:
                raise
        store.admitted_bytes += command_bytes
        return True
