"""One memory budget for all that is loaded of large collections, with CLOCK eviction.

Nothing depends on what the cache holds. While a command runs, only segments that it has not changed are
evicted, because it may stand on a branch. Branches and whole collections go between commands.
"""

from collections import OrderedDict

cdef enum:
    REFUSALS_MAX = 64              # in a row; then what is left is taken to be in use
    STEP_BYTES = 2 << 20           # by which one call shrinks a cache whose budget was lowered


cdef class Cached:
    """Something that takes memory and can be read again."""

    cdef bint evict(self, bint between_commands) except -1:
        """Give up the memory and `release` it, or return False if it is needed now."""
        raise NotImplementedError


cdef class PageCache:
    """`bytes` is an estimate. `whole_bytes_max` limits what one command may hold of a collection at once."""

    def __init__(self, int64_t bytes_max, int64_t whole_bytes_max):
        self.entries, self.bytes_max, self.whole_bytes_max = OrderedDict(), bytes_max, whole_bytes_max
        self.discarded = []

    cdef int charge(self, Cached entry, int64_t weight) except -1:
        """Enter something, or give it a new weight, which must be positive."""
        if entry.weight == 0:
            self.entries[entry] = None
        self.bytes += weight - entry.weight
        entry.weight = weight
        return 0

    cdef int release(self, Cached entry) except -1:
        if entry.weight:
            del self.entries[entry]
            self.bytes -= entry.weight
            entry.weight = 0
        return 0

    cdef int discard(self, object items, int64_t weight) except -1:
        """Have something freed a step at a time, or as soon as the budget needs its memory."""
        self.discarded.append((weight, items))
        self.discarded_bytes += weight
        return 0

    cdef int make_room(self) except -1:
        """Evict segments before another one is loaded."""
        return self.evict_down_to(max(self.bytes_max, self.trimmed_bytes - STEP_BYTES), False)

    cdef bint trim(self) except -1:
        """Evict between commands. Return whether another call would free more."""
        cdef int64_t before = self.bytes
        cdef int64_t left = min(self.discarded_bytes - STEP_BYTES, self.bytes_max - self.bytes)
        while self.discarded and self.discarded_bytes > left:
            self.discarded_bytes -= self.discarded.pop()[0]
        self.evict_down_to(max(self.bytes_max, self.trimmed_bytes - STEP_BYTES), True)
        self.trimmed_bytes = self.bytes
        return len(self.discarded) > 0 or self.bytes_max < self.bytes < before

    cdef int evict_down_to(self, int64_t wanted_bytes, bint between_commands) except -1:
        cdef Cached entry
        cdef int refusals = 0
        while self.bytes > wanted_bytes and refusals < min(REFUSALS_MAX, len(self.entries)):
            entry = next(iter(self.entries))
            if entry.is_used:
                entry.is_used = False
            elif entry.evict(between_commands):
                refusals = 0
                continue
            else:
                refusals += 1
            self.entries.move_to_end(entry)
        return 0
