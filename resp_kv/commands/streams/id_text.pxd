"""The id of a stream's entry as clients see it, for the compiled forms of XADD."""

from cluster.collections.big_endian cimport number_at
from resp_kv.resp.numbers cimport write_number

cdef enum:
    ID_TEXT_BYTES_MAX = 48


cdef inline Py_ssize_t write_id(char* text, const char* id) noexcept:
    """Write an id whose two numbers have at most 63 bits, and return the length."""
    cdef Py_ssize_t size = write_number(text, number_at(id, 8))
    text[size] = c"-"
    return size + 1 + write_number(text + size + 1, number_at(id + 8, 8))
