"""The size of a reply value before it is encoded.

A value can refer to one string a million times, so it may be small in memory and terabytes once encoded.
Measuring copies nothing and stops at the limit, which makes a refusal quick.
"""

from cpython.bytes cimport PyBytes_GET_SIZE

from resp_kv.resp.values import Encoded, MapOf, SetOf, Simple, Verbatim

cdef enum:
    OVERHEAD = 16                  # stands for the type mark, the length or number, and the line ends

SHORT_BYTES = 1 << 20              # the least max-reply-bytes: no reply up to this size needs a check


def is_short(value):
    """Return whether a reply is within every possible max-reply-bytes."""
    return reply_bytes(value, SHORT_BYTES) <= SHORT_BYTES


cpdef Py_ssize_t reply_bytes(value, Py_ssize_t bytes_max) except -1:
    """Return the length of all strings in `value` plus OVERHEAD for each element.

    Once the sum is over `bytes_max`, the rest of the value is left out of it."""
    cdef Py_ssize_t total = OVERHEAD
    kind = type(value)
    if kind is bytes:
        return OVERHEAD + PyBytes_GET_SIZE(value)
    if kind is list or kind is tuple or kind is set or kind is frozenset:
        elements = value
    elif value is None or kind is int or kind is float:
        return OVERHEAD
    elif kind is str:
        return OVERHEAD + len(value)
    elif kind is dict:
        elements = value.items()
    elif kind is MapOf:
        elements = value.pairs
    elif kind is SetOf:
        elements = value.items
    elif kind is Simple or kind is Verbatim or kind is Encoded:
        return OVERHEAD + len(value.text)
    else:
        return OVERHEAD
    for element in elements:
        total += reply_bytes(element, bytes_max - total)
        if total > bytes_max:
            break
    return total
