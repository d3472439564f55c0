"""What a leader is working on, for the thread that tells the others when it is busy (resp_kv/shell/busy).

A plain write waits until the leader has heard of it (commits/fence.py), and a busy leader hears nothing. But
the write conflicts only with commands that use its key. So the signal promises which keys are *not* in use:
those of other slots, or those outside a Bloom filter.

A promise covers the running command and all that have begun before it. Later commands are safe because they
have to read from a quorum: the signal promises nothing until the stall has outlasted the leader's read lease.
"""

LOGGED_COMMAND = 1 << 18           # one more flag: the node works on that slot's command now


cdef extern from *:
    void memory_barrier "__sync_synchronize"() noexcept nogil


cdef class Work:
    """The event loop writes it, and the signal's thread reads it without a lock."""

    def __init__(self):
        self.slot = NO_WORK
        self.promise_after_ms = PROMISE_AFTER_MS

    cdef void begin(self, int slot, int flags, uint64_t keys) noexcept:
        self.signals_before = self.signals
        self.slot, self.flags, self.keys, self.is_running = slot, flags, keys, True

    cdef bint drop_filter(self) noexcept:
        """Promise no filter any more. Return False if a signal may have carried it already."""
        self.flags &= ~FILTERED
        memory_barrier()
        return self.signals == self.signals_before and not self.signals & 1

    cdef int32_t begin_signal(self, uint64_t stalled_ms) noexcept nogil:
        """Return what a signal names after the loop has been stalled for so long."""
        if stalled_ms < self.promise_after_ms:
            return self.slot
        self.signals = self.signals + 1
        memory_barrier()
        return self.slot | (self.flags if self.is_running else 0)

    cdef void end_signal(self) noexcept nogil:
        memory_barrier()
        self.signals = self.signals + (self.signals & 1)
