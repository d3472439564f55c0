"""Skipping a JSON string, inlined in values.pyx and pieces.pyx."""

from libc.string cimport memchr

cdef enum:
    SHORT_STRING_BYTES = 16        # up to here a loop is quicker than memchr


cdef inline Py_ssize_t string_end(const char* text, Py_ssize_t start, Py_ssize_t end) noexcept:
    """Return the position behind the string whose quotation mark is at `start`."""
    cdef Py_ssize_t at = start + 1, short_end = min(start + SHORT_STRING_BYTES, end), before
    cdef const char* mark
    while at < short_end:
        if text[at] == c'"':
            return at + 1
        at += 2 if text[at] == c"\\" else 1
    while at < end and (mark := <const char*>memchr(text + at, c'"', end - at)) != NULL:
        at = before = mark - text
        while text[before - 1] == c"\\":
            before -= 1
        if (at - before) % 2 == 0:
            return at + 1
        at += 1
    return end
