"""Numbers in keys, and in the ids and entries of streams: the most significant byte first."""

from libc.stdint cimport uint64_t


cdef inline uint64_t number_at(const char* at, int size) noexcept:
    cdef uint64_t number = 0
    cdef int i
    for i in range(size):
        number = number << 8 | <unsigned char>at[i]
    return number


cdef inline char* put_big_endian(char* at, uint64_t number, int size) noexcept:
    """Return the place behind it."""
    cdef int i
    for i in range(size):
        at[i] = <char>(number >> 8 * (size - 1 - i))
    return at + size
