"""Numbers and dots as states and contexts store them, and a reader that never passes the end.

    number := LEB128, seven bits a byte, least significant first, at most ten bytes, the shortest form
    dot    := hlc:u64 actor:u64, little-endian; the hlc is not 0
    text   := length:number and bytes

A reader consumes from `Input` and raises Malformed where the bytes do not follow the grammar. Writers
know beforehand how much they will write, so they only advance. Both are inline, in fields.pxd.
"""


class Malformed(ValueError):
    """Bytes that do not follow the grammar; the text says what is wrong."""


cdef int raise_malformed(const char* why) except -1 nogil:
    with gil:
        raise Malformed(why.decode())


cdef int raise_too_many(uint64_t count, Py_ssize_t left) except -1 nogil:
    with gil:
        raise Malformed(f"{count} entries do not fit into {left} bytes")


cdef uint64_t take_long_number(Input* source) except? 1 nogil:
    """`take_number` for one that does not end with its first byte."""
    cdef uint64_t number = 0
    cdef const uint8_t* at = source.at
    cdef int i
    for i in range(10):
        if at + i == source.end:
            raise_malformed(b"cut short")
        if (i == 9 and at[i] > 1) or (at[i] == 0 and i > 0):
            break
        number |= <uint64_t>(at[i] & 0x7F) << 7 * i
        if at[i] < 0x80:
            source.at = at + i + 1
            return number
    return raise_malformed(b"a number that is too long")
