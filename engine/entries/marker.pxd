"""A marker is a DELETE with a deadline and no value: an expired PUT whose value a filter has left out.

Readers take it for a tombstone. Compactions and the properties of a table take it for the PUT, so it stays
until their time has reached its deadline. A DELETE with the deadline 1 is a plain tombstone.
"""

from engine.entries.entry cimport DELETE, Entry


cdef inline bint is_marker(const Entry* e) noexcept nogil:
    return e.kind == DELETE and e.deadline_ms > 1 and e.value_bytes == 0


cdef inline bint is_tombstone(const Entry* e) noexcept nogil:
    """Return whether the entry was written by a delete."""
    return e.kind == DELETE and not is_marker(e)
