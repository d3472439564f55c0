"""How much the clients of this node may still write to the evicting databases: see eviction/throttle.py."""

cimport cython
from libc.string cimport memcpy

from cluster.errors import CacheFull

cdef enum:
    UPKEEP_BYTES_MIN = 4096    # that such a command is taken for


@cython.final
cdef class WriteQuota:
    def use_databases(self, bytes is_cache not None):
        assert len(is_cache) == sizeof(self.is_cache)
        memcpy(self.is_cache, <char*>is_cache, sizeof(self.is_cache))

    cdef bint admits(self, int database, size_t command_bytes) except -1:
        """Return False if a write has to wait. Raises CacheFull if it would wait in vain."""
        if not self.is_cache[<uint8_t>database]:
            return True
        self.refuse_addition(database)
        return spend(self, command_bytes)

    def admits_upkeep(self, size_t command_bytes):
        """Return False if a write that adds no data has to wait, while the others are refused."""
        if self.on_waiter is not None:         # the command may store far more than it has sent
            self.on_waiter()
        return spend(self, max(command_bytes, <size_t>UPKEEP_BYTES_MIN))

    cdef int refuse_addition(self, int database) except -1:
        """Raise CacheFull if no room will come for a database."""
        if self.refusal and self.is_cache[<uint8_t>database]:
            raise CacheFull(self.refusal)
        return 0


cdef bint spend(WriteQuota quota, size_t command_bytes) except -1:
    if quota.spent_bytes < quota.limit_bytes:
        quota.spent_bytes += command_bytes
        return True
    if not quota.has_waiters and quota.on_waiter is not None:
        quota.on_waiter()
    quota.has_waiters = True
    return False
