"""What holds for requests that say nothing else: levels, time-outs, and when a write counts."""

from cluster.quorum import levels


cdef class Defaults:
    """Times in milliseconds, levels as quorum/levels.py numbers them."""

    def __init__(self):
        self.read_level = self.write_level = levels.QUORUM
        self.read_timeout_ms, self.write_timeout_ms = 5000, 2000

    cpdef bint is_short(self, uint64_t timeout_ms) noexcept:
        """Return whether a client has chosen a short time-out, which no busy or slow node prolongs."""
        return 2 * timeout_ms < self.write_timeout_ms
