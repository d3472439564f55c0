"""Ids of entries as clients write them: milliseconds, a dash, a counter; "-" and "+" for the ends."""

from cluster.collections.big_endian cimport number_at, put_big_endian
from libc.stdint cimport UINT64_MAX, int64_t
from libc.string cimport memchr, memcpy, strlen
from resp_kv.resp.numbers cimport parse_integer

from cluster.collections.stream import LEAST, MOST
from resp_kv.errors import CommandError

cdef enum:
    TEXT_BYTES_MAX = 127           # that Redis reads as an id
    DIGITS_MAX = 20

INVALID = "ERR Invalid stream ID specified as stream command argument"


cpdef bytes shown(bytes id):
    cdef char[SHOWN_BYTES_MAX] text
    assert len(id) == 16
    return text[:write_id(text, id)]


cdef Py_ssize_t write_id(char* text, const char* id) noexcept:
    """Write an id as clients see it, and return the length."""
    cdef Py_ssize_t size = write_unsigned(text, number_at(id, 8))
    text[size] = c"-"
    return size + 1 + write_unsigned(text + size + 1, number_at(id + 8, 8))


cdef Py_ssize_t write_unsigned(char* text, uint64_t number) noexcept:
    cdef char[DIGITS_MAX] digits
    cdef Py_ssize_t at = DIGITS_MAX
    while number or at == DIGITS_MAX:
        at -= 1
        digits[at] = <char>(c"0" + number % 10)
        number //= 10
    memcpy(text, digits + at, DIGITS_MAX - at)
    return DIGITS_MAX - at


cdef bytes id_of(uint64_t milliseconds, uint64_t counter):
    cdef char[16] id
    put_big_endian(put_big_endian(id, milliseconds, 8), counter, 8)
    return id[:16]


cdef uint64_t number_in(const char* text, Py_ssize_t size) except? 0:
    """Return an unsigned number of 64 bits. Redis takes what C's strtoull does, but for plain negatives."""
    cdef int64_t plain = 0
    cdef uint64_t number = 0
    cdef Py_ssize_t at = 0
    cdef int digit
    if parse_integer(text, size, &plain):
        if plain < 0:
            raise CommandError(INVALID)
        return plain
    while at < size and text[at] in b" \t\n\v\f\r":
        at += 1
    cdef bint is_negative = at < size and text[at] == c"-"
    at += at < size and text[at] in b"+-"
    if at == size:
        raise CommandError(INVALID)
    for at in range(at, size):
        digit = text[at] - c"0"
        if not 0 <= digit <= 9 or number > (UINT64_MAX - digit) // 10:
            raise CommandError(INVALID)
        number = number * 10 + digit
    return 0 - number if is_negative else number


cpdef bytes parsed(bytes text, uint64_t missing=0, bint strict=True):
    """Return an id; without a counter it has `missing`. `strict`: "-" and "+" are none."""
    cdef const char* start = text
    if not strict and len(text) == 1 and start[0] in b"+-":
        return LEAST if start[0] == c"-" else MOST
    cdef Py_ssize_t size = strlen(start) if len(text) <= TEXT_BYTES_MAX else 0
    cdef const char* dash = <const char*>memchr(start, c"-", size)
    if dash == NULL:
        return id_of(number_in(start, size), missing)
    return id_of(number_in(start, dash - start), number_in(dash + 1, start + size - dash - 1))


cpdef bytes following(bytes id):
    """Return the next id, or None behind the last."""
    assert len(id) == 16
    cdef uint64_t milliseconds = number_at(id, 8), counter = number_at(<char*>id + 8, 8)
    return None if id == MOST else id_of(milliseconds + (counter == UINT64_MAX), counter + 1)


cdef bytes preceding(bytes id):
    cdef uint64_t milliseconds = number_at(id, 8), counter = number_at(<char*>id + 8, 8)
    return None if id == LEAST else id_of(milliseconds - (counter == 0), counter - 1)


cpdef bytes bound(bytes text, bint is_end):
    """Return one end of a range as an id that belongs to it; "(" before it excludes it."""
    cdef uint64_t missing = UINT64_MAX if is_end else 0
    if len(text) < 2 or text[0] != c"(":
        return parsed(text, missing, False)
    cdef bytes id = parsed(text[1:], missing)
    id = preceding(id) if is_end else following(id)
    if id is None:
        raise CommandError(f"ERR invalid {'end' if is_end else 'start'} ID for the interval")
    return id
