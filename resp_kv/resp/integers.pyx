"""Integers as Redis takes them: in the one form that it would print itself."""

from libc.stdint cimport int64_t
from resp_kv.resp.numbers cimport parse_integer


def integer_or_none(bytes text not None):
    """The 64-bit integer that `text` spells in its one canonical form, else None."""
    cdef int64_t number
    cdef const char* start = text
    return number if parse_integer(start, len(text), &number) else None
