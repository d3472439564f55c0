"""How much the clients of this node may still write to the evicting databases: see eviction/throttle.py."""

cimport cython
from libc.string cimport memcpy

from cluster.errors import CacheFull


@cython.final
cdef class WriteQuota:
    def use_databases(self, bytes is_cache not None):
        assert len(is_cache) == sizeof(self.is_cache)
        memcpy(self.is_cache, <char*>is_cache, sizeof(self.is_cache))

    cdef bint admits(self, int database, size_t command_bytes) except -1:
        """Return False if a write has to wait. Raises CacheFull if it would wait in vain."""
        if not self.is_cache[<uint8_t>database]:
            return True
        if self.spent_bytes < self.limit_bytes:
            self.spent_bytes += command_bytes
            return True
        self.refuse_addition(database)
        if not self.has_waiters and self.on_waiter is not None:
            self.on_waiter()
        self.has_waiters = True
        return False

    cdef int refuse_addition(self, int database) except -1:
        """Raise CacheFull if no room will come for a database."""
        if self.refusal and self.is_cache[<uint8_t>database] and self.spent_bytes >= self.limit_bytes:
            raise CacheFull(self.refusal)
        return 0
