"""The field that says when a version ends. It holds a deadline, or the mark of a transaction (decision 0090).

    0                         the version does not expire
    0 | milliseconds (63)     a deadline, since 1970
    1 0 | lane (62)           a mark: the attempt that runs in this lane holds the key, which does not expire

An Expiry is no number, so comparing it, computing with it or handing it to Python does not compile. Readers
use the functions below. Its `word` is for code that only sets, stores, sends or digests it. The engine and
the frames have that word as their deadline, where a mark is a time that no clock reaches.

In Python a record has `expiry_word` and `lane`. Its `deadline_ms` raises an error for a mark.
"""

from libc.stdint cimport uint64_t


cdef enum:
    LANE_WIDTH = 62
    MARK_TAG = 2


cdef union Expiry:
    uint64_t word
    void* no_python_object         # unused: without it, Cython would silently convert an Expiry to a dict


cdef inline Expiry expiry_from(uint64_t word) noexcept nogil:
    cdef Expiry expiry
    expiry.word = word
    return expiry


cdef inline bint has_expiry(Expiry expiry) noexcept nogil:
    """Return whether there is a deadline or a mark."""
    return expiry.word != 0


cdef inline bint same_expiry(Expiry one, Expiry other) noexcept nogil:
    return one.word == other.word


# -- deadlines ----------------------------------------------------------------------------------

cdef inline bint has_passed(Expiry expiry, uint64_t now_ms) noexcept nogil:
    """Return whether there is a deadline at or before a time. Times have 63 bits, so a mark never passes."""
    return 0 < expiry.word <= now_ms


cdef inline uint64_t deadline_or_never(Expiry expiry) noexcept nogil:
    """Return the deadline, or 0 if there is none or a mark."""
    return 0 if is_mark(expiry) else expiry.word


cdef inline uint64_t checked_deadline(Expiry expiry) except? 1:
    """Return the deadline or 0, for a reader that has ruled out a mark."""
    if is_mark(expiry):
        raise AssertionError("the mark of a transaction was read as a deadline")
    return expiry.word


# -- marks --------------------------------------------------------------------------------------

cdef inline bint is_mark(Expiry expiry) noexcept nogil:
    return expiry.word >> LANE_WIDTH == MARK_TAG


cdef inline Expiry mark_of(uint64_t lane) noexcept nogil:
    return expiry_from(<uint64_t>MARK_TAG << LANE_WIDTH | lane)


cdef inline uint64_t lane_in(Expiry expiry) noexcept nogil:
    """Return the lane of a mark, or 0 for a deadline."""
    return expiry.word ^ mark_of(0).word if is_mark(expiry) else 0
