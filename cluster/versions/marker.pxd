"""A marker is a version of a string that has expired, without its value (decision 0082).

It is stored and sent as a tombstone that has the version's deadline, which no delete of a string has. So
whatever shows values or changes deadlines passes it by, at any time of any clock. Digests, purges and
counters take it for the version that it was.
"""

from cluster.versions.expiry cimport Expiry
from cluster.versions.sibling cimport Sibling
from libc.stdint cimport uint64_t

cdef enum:
    MARKER_DEADLINE_MS_MIN = 2         # 1 is that of a hint that was handed over


cdef inline bint is_delete(bint tombstone, Expiry expiry) noexcept nogil:
    """Return whether a version of a string with these fields is a tombstone and no marker."""
    return tombstone and expiry.word < MARKER_DEADLINE_MS_MIN


cdef inline bint is_marker(Sibling sibling) noexcept:
    return sibling.tombstone and sibling.expiry.word >= MARKER_DEADLINE_MS_MIN


cdef inline bint lacks_live_value(tuple siblings, tuple equal_siblings, uint64_t now_ms) except -1:
    """Return whether one of the siblings is a marker whose value the others have and still show. Only a clock
    that has gone back leads to that."""
    cdef Py_ssize_t i
    for i in range(len(siblings)):
        if is_marker(<Sibling>siblings[i]) and (<Sibling>equal_siblings[i]).live(now_ms):
            return True
    return False
