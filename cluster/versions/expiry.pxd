"""The field that says when a version ends. It holds a deadline, or the mark of a transaction (decision 0090).

    0                         the version does not expire
    0 | milliseconds (63)     a deadline, since 1970
    1 0 | lane (62)           a mark: the attempt that runs in this lane holds the key, which does not expire
"""

from cluster.versions.row cimport Row
from libc.stdint cimport uint64_t


cdef enum:
    LANE_WIDTH = 62
    MARK_TAG = 2


cdef inline bint is_mark(uint64_t expiry) noexcept nogil:
    return expiry >> LANE_WIDTH == MARK_TAG


cdef inline uint64_t mark_of(uint64_t lane) noexcept nogil:
    return <uint64_t>MARK_TAG << LANE_WIDTH | lane


cdef inline uint64_t lane_in(uint64_t expiry) noexcept nogil:
    """Return the lane of a mark, or 0 for a deadline."""
    return expiry ^ mark_of(0) if is_mark(expiry) else 0


cdef inline bint is_held(const Row* row) noexcept nogil:
    """Return whether a transaction holds the key of a record. A record has the mark of any sibling."""
    return is_mark(row.deadline_ms)
