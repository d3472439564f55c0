"""How far one request has come: a pure value that counts what its replicas answered.

Each field is a set of replicas, by their position in the plan, a bit each:

    open        asked, and not heard yet
    acks        has the write, or has said what it has
    refused     could not, or would not
    older       has something newer than what was written
    beside      has taken it next to a version that its writer had not seen
    fenced      goes by a newer plan, and did nothing
    bound       have answered, but count only when others have heard of the write, whom they name (leases.pyx)
    heard       has the write in memory, and acknowledges it after its sync
    unsynced    has acknowledged an entry that is synced in its commit log, but not yet in its data
    hint_open   a stand-in was asked to keep a hint for it, and has not answered yet
    hinted      a stand-in keeps one
    own_hints   of these: this node itself, as soon as its log has it

`need` (cluster/quorum/need.pyx) is what the level asks for. What follows from it is decided in reads.pyx and
writes.pyx.
"""

cimport cython


@cython.final
@cython.no_gc
@cython.freelist(1024)
cdef class Tally:
    """Positions are given as sets, too: 0b101 is the first and the third."""

    def __init__(self, Need need not None):
        self.need = need

    cpdef bint enough(self) noexcept:
        """Whether the client may be told. A hint counts like the replica it is for, but only beside a replica
        that has the write itself, except at level ANY. No hint counts while the replicas that have answered,
        or are still asked, can meet the level: one of them may yet object."""
        if self.bound or not self.hinted or self.need.possible(self.acks, self.open):
            return self.need.met(self.acks & ~self.bound)
        return self.need.met(self.acks | self.hinted) and (self.acks != 0 or self.need.hint_counts)

    cpdef bint hopeful(self) noexcept:
        """Whether that can still come true, if everybody else answers."""
        return self.need.possible(self.acks | self.hinted, self.open | self.hint_open) and (
            (self.acks | self.open) != 0 or self.need.hint_counts)

    cpdef bint over(self) noexcept:
        """Whether nobody owes an answer any more."""
        return self.open == 0 and self.hint_open == 0 and self.unsynced == 0

    cpdef uint32_t missing(self, uint32_t everywhere) noexcept:
        """Who of these has not got the write, and no hint or newer one either."""
        return everywhere & ~(self.acks | self.beside | self.older | self.hinted)

    cpdef int ask(self, uint32_t positions) noexcept:
        self.open |= positions
        return 0

    cpdef int take(self, uint32_t positions) noexcept:
        self.open &= ~positions
        self.acks |= positions
        return 0

    cpdef int refuse(self, uint32_t positions) noexcept:
        self.open &= ~positions
        self.refused |= positions
        return 0

    cpdef int lose(self, uint32_t positions) noexcept:
        """They will not answer."""
        self.open &= ~positions
        return 0

    cpdef int lose_unsynced(self, uint32_t positions) noexcept:
        """They will not say that their data is synced, so they may lack the write after all."""
        self.acks &= ~(positions & self.unsynced)
        self.unsynced &= ~positions
        return 0

    cpdef int begin(self) noexcept:
        """Count from the beginning: another round, another stamp, another plan."""
        self.open = self.acks = self.refused = self.older = self.beside = self.fenced = self.bound = 0
        self.hint_open = self.hinted = self.own_hints = 0
        self.heard = self.unsynced = 0
        return 0
