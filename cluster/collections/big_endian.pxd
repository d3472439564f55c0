"""Numbers in the ids and entries of streams: the most significant byte first."""

from libc.stdint cimport uint64_t


cdef inline uint64_t number_at(const char* at, int size) noexcept:
    cdef uint64_t number = 0
    cdef int i
    for i in range(size):
        number = number << 8 | <unsigned char>at[i]
    return number
