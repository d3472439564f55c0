"""Doubles as C reads them, since Redis leaves that to strtod: hexadecimal, "inf", and some more."""

from libc.errno cimport ERANGE, errno
from libc.math cimport isinf, isnan
from libc.stdlib cimport strtod

from resp_kv.errors import NotAFloat


def double(bytes text, error=None):
    """The number that is the whole of `text`: no blank before it, not NaN, nothing too great or too small.

    Raises `error`, or NotAFloat."""
    cdef const char* start = text
    cdef char* end = NULL
    cdef double number
    global errno
    errno = 0  # no-cython-lint
    number = strtod(start, &end)
    if (len(text) == 0 or start[0] in b" \t\n\v\f\r" or end - start != len(text) or isnan(number)
            or (errno == ERANGE and (isinf(number) or number == 0))):
        raise error or NotAFloat()
    return number


def bound(bytes text):
    """(number, whether it is excluded) of ZRANGEBYSCORE's min and max; ValueError.

    Up to the first zero byte, blanks before it allowed; nothing at all is 0."""
    cdef bint excluded = text[:1] == b"("
    cdef const char* start = text
    cdef char* end = NULL
    start += excluded
    cdef double number = strtod(start, &end)
    if end[0] != 0 or isnan(number):
        raise ValueError(text)
    return number, excluded
