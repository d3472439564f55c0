"""Glob patterns as KEYS, PSUBSCRIBE and rules for users have them, with Redis's reading of every odd case.

    *       any bytes, or none            [abc] [a-z] [^a]    one byte of a set, or not of it
    ?       one byte                      \\x                 the byte x itself

A set that is not closed ends with the pattern; a range may be given in either order and compares
*signed* bytes; a backslash at the very end stands for itself; an empty string is matched by an
empty pattern only, not even by "*".

Only the last star is ever worth going back to: if what follows it cannot be found, letting an
earlier star take more would not help. So the time is at most pattern length times string length.
For a member of megabytes that can be hours, so searches in stored data give up after STEPS_MAX.
"""

from libc.stdint cimport INT64_MAX, int64_t

cdef enum:
    STEPS_MAX = 1 << 27
    GAVE_UP = -1


class TooManySteps(Exception):
    """A pattern was not matched to its end."""


def matches(bytes pattern, bytes text):
    """Whether the whole of `text` matches the whole of `pattern`."""
    return fits(pattern, len(pattern), text, len(text))


def matches_in_time(bytes pattern, bytes text):
    """The same in a bounded time. Raises TooManySteps."""
    cdef int outcome = _match(pattern, len(pattern), text, len(text), STEPS_MAX)
    if outcome == GAVE_UP:
        raise TooManySteps
    return outcome == 1


cdef bint fits(const char* pattern, Py_ssize_t size, const char* text, Py_ssize_t length) noexcept nogil:
    return _match(pattern, size, text, length, INT64_MAX) == 1


cdef int _match(const char* pattern, Py_ssize_t size, const char* text, Py_ssize_t length,
                int64_t steps) noexcept nogil:
    """1 or 0; GAVE_UP after so many bytes of the pattern were looked at."""
    cdef Py_ssize_t p = 0, t = 0, star = -1, resume = 0, after
    if length == 0:
        return size == 0
    while t < length:
        if p < size and pattern[p] == b"*":
            star, resume = p, t
            p += 1
            continue
        if steps < 0:
            return GAVE_UP
        steps -= 1
        after = _one(pattern, p, size, text[t], &steps) if p < size else -1
        if after >= 0:
            p = after
            t += 1
            continue
        if star < 0:
            return False
        resume += 1
        p, t = star + 1, resume
    while p < size and pattern[p] == b"*":
        p += 1
    return p == size


cdef inline Py_ssize_t _one(const char *pattern, Py_ssize_t p, Py_ssize_t size, char byte,
                            int64_t* steps) noexcept nogil:
    """Where the pattern goes on after the part at `p` (no star) took `byte`, or -1."""
    if pattern[p] == b"?":
        return p + 1
    if pattern[p] == b"[":
        return _set(pattern, p + 1, size, byte, steps)
    if pattern[p] == b"\\" and p + 1 < size:
        p += 1
    return p + 1 if pattern[p] == byte else -1


cdef Py_ssize_t _set(const char *pattern, Py_ssize_t p, Py_ssize_t size, char byte,
                     int64_t* steps) noexcept nogil:
    """The same for a set whose inside begins at `p`."""
    cdef bint inverted = p < size and pattern[p] == b"^", found = False
    cdef char low, high
    if inverted:
        p += 1
    while p < size and pattern[p] != b"]":
        steps[0] -= 1
        if pattern[p] == b"\\" and p + 1 < size:
            p += 1
            found |= pattern[p] == byte
        elif p + 2 < size and pattern[p + 1] == b"-":
            low, high = pattern[p], pattern[p + 2]
            if low > high:
                low, high = high, low
            found |= low <= byte <= high
            p += 2
        else:
            found |= pattern[p] == byte
        p += 1
    if found == inverted:
        return -1
    return p + 1 if p < size else size
