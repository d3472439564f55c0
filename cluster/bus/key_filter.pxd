# The Bloom filter of a busy signal (work.pyx). Nodes of different releases have to agree on it.

from libc.stdint cimport uint8_t, uint64_t


cdef inline uint64_t filter_of(const char* key, Py_ssize_t key_bytes) noexcept:
    """Return the two bits of a stored key. They come from its slot, its bucket and its last eight bytes,
    which hardly change the bucket."""
    cdef uint64_t mixed = <uint8_t>key[0] << 16 | <uint8_t>key[1] << 8 | <uint8_t>key[2]
    cdef Py_ssize_t at
    for at in range(max(key_bytes - 8, 0), key_bytes):
        mixed = mixed * 257 + <uint8_t>key[at]
    mixed *= 0x9E3779B97F4A7C15ULL
    return <uint64_t>1 << (mixed >> 58) | <uint64_t>1 << (mixed >> 52 & 63)
