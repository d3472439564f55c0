"""The loops of BITPOS and BITOP. Bit 0 is the highest bit of the first byte.

As Python integers, a bitmap of megabytes would be converted and copied several times while all clients wait.
"""

from libc.stdint cimport uint8_t, uint64_t
from libc.string cimport memcpy, memset

AGAINST_OTHERS = (b"DIFF", b"DIFF1", b"ANDOR")


def find_bit(bytes value not None, Py_ssize_t start, Py_ssize_t end, bint bit):
    """Return the first place from `start` to `end`, both included, that holds `bit`; -1 if none does."""
    cdef const uint8_t* text = value
    cdef uint64_t without = 0 if bit else ~<uint64_t>0
    cdef Py_ssize_t at = start
    check_range(value, start, end)
    while at <= end:
        if at & 63 == 0 and at + 63 <= end and word_at(text + (at >> 3)) == without:
            at += 64
        elif bit_at(text, at) == bit:
            return at
        else:
            at += 1
    return -1


def combine(bytes operation not None, values):
    """Return the AND, OR or XOR of some values, or what another operation of BITOP gives. Zero bytes follow
    the shorter ones.

    Only one of `values` is held at a time, however many there are."""
    if operation == b"ONE":
        return set_in_one(values)
    if operation in AGAINST_OTHERS:
        return against_others(operation, iter(values))
    cdef bytearray result = None
    cdef bytes value
    for value in values:
        if result is None:
            result = bytearray(value)
            continue
        if len(value) > len(result):
            result += bytes(len(value) - len(result))
        merge(operation[0], result, len(result), value, len(value))
    if operation == b"NOT":
        invert(result, len(result))
    return bytes(result)


cdef bytes against_others(bytes operation, values):
    """Return the bits that only the first value has (DIFF), only others (DIFF1), or both (ANDOR)."""
    first = next(values)
    others = combine(b"OR", values)
    both = combine(b"AND", (first, others))
    if operation == b"ANDOR":
        return both
    return combine(b"XOR", (first if operation == b"DIFF" else others, both))


cdef bytes set_in_one(values):
    """Return the bits that exactly one value has."""
    cdef bytearray once = bytearray(), twice = bytearray()     # at least so often
    cdef bytes value
    for value in values:
        if len(value) > len(once):
            twice += bytes(len(value) - len(once))
            once += bytes(len(value) - len(once))
        count_up_to_two(once, twice, value, len(value))
    merge(c"X", once, len(once), twice, len(twice))
    return bytes(once)


cdef void count_up_to_two(uint8_t* once, uint8_t* twice, const uint8_t* value, Py_ssize_t size) noexcept:
    cdef Py_ssize_t i
    for i in range(size):
        twice[i] |= once[i] & value[i]
        once[i] |= value[i]


cdef void merge(char operation, uint8_t* result, Py_ssize_t result_bytes, const uint8_t* value,
                Py_ssize_t value_bytes) noexcept:
    """`operation` is the first letter of its name. The result is at least as long as the value."""
    cdef Py_ssize_t i
    if operation == c"A":
        for i in range(value_bytes):
            result[i] &= value[i]
        memset(result + value_bytes, 0, result_bytes - value_bytes)
    elif operation == c"O":
        for i in range(value_bytes):
            result[i] |= value[i]
    else:
        for i in range(value_bytes):
            result[i] ^= value[i]


cdef void invert(uint8_t* text, Py_ssize_t size) noexcept:
    cdef Py_ssize_t i
    for i in range(size):
        text[i] ^= 0xFF


cdef int check_range(bytes value, Py_ssize_t start, Py_ssize_t end) except -1:
    if start < 0 or end >= 8 * len(value):
        raise ValueError("the bits lie outside the value")
    return 0


cdef inline bint bit_at(const uint8_t* text, Py_ssize_t at) noexcept:
    return text[at >> 3] >> (7 - (at & 7)) & 1


cdef inline uint64_t word_at(const uint8_t* text) noexcept:
    cdef uint64_t word
    memcpy(&word, text, 8)
    return word
