"""CRC32C (Castagnoli, RFC 3720 appendix B.4) of bytes in memory, for code that holds no GIL.

The library is Google's, with the processor's own instructions where it has them (libraries.py).
"""

from libc.stdint cimport uint64_t, uintptr_t

from engine.coding.libraries import addresses

ctypedef uint32_t (*extend_t)(uint32_t crc, const void* at, size_t size) noexcept nogil

cdef dict found = addresses("google_crc32c._crc32c", ["crc32c_extend"])
cdef extend_t extend = <extend_t><uintptr_t>found["crc32c_extend"]
cdef uint32_t[4][256] powers               # [i][n] is x ** (8 * n * 256 ** i); the highest bit stands for 1


cdef uint32_t crc32c(const void* at, size_t size) noexcept nogil:
    return extend(0, at, size)


cdef uint32_t crc32c_joined(uint32_t first, uint32_t second, uint32_t second_bytes) noexcept nogil:
    """Return the checksum of two texts in a row, given that of each."""
    cdef int i
    for i in range(4):
        if second_bytes >> 8 * i & 255:
            first = product(first, powers[i][second_bytes >> 8 * i & 255])
    return first ^ second


cdef uint32_t product(uint32_t one, uint32_t other) noexcept nogil:
    """Multiply two polynomials, modulo that of the checksum."""
    cdef uint64_t wide = 0, fourth_bits = 0x1111111111111111
    cdef uint32_t zeros = 0
    cdef int i, j
    for i in range(4):                     # with three zeros between bits, no carry reaches the next one
        for j in range(4):
            wide ^= ((one & fourth_bits << i) * (other & fourth_bits << j)) & fourth_bits << (i + j & 3)
    wide <<= 1
    # Four zero bytes reduce the high powers. The library inverts a checksum before and after its work.
    return <uint32_t>(wide >> 32) ^ ~extend(~<uint32_t>wide, &zeros, sizeof(zeros))


cdef void fill_powers() noexcept:
    cdef uint32_t step = 1 << 23           # x ** 8
    cdef int i, n
    for i in range(4):
        powers[i][0] = <uint32_t>1 << 31
        for n in range(1, 256):
            powers[i][n] = product(powers[i][n - 1], step)
        step = product(powers[i][255], step)


fill_powers()


def in_two_parts(bytes first, bytes second):
    """The checksum of both in a row, joined from their own: for a test."""
    return crc32c_joined(crc32c(<char*>first, len(first)), crc32c(<char*>second, len(second)), len(second))
