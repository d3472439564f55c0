from libc.stdint cimport uint8_t, uint64_t

cdef extern from "<stdint.h>":
    const uint64_t ALL_KEYS "UINT64_MAX"

cdef enum:
    DOUBTS_MAX = 16


cdef struct Stamps:            # a range of timestamps, and the keys that were written with them
    uint64_t first_hlc, last_hlc
    uint64_t keys              # see `bit_of`


cdef class Account:
    cdef readonly uint64_t process
    cdef readonly uint64_t until_hlc       # no write up to this stamp is open
    cdef readonly uint64_t weak_hlc        # the last stamp that has succeeded without a majority
    cdef Stamps[DOUBTS_MAX + 1] doubts     # oldest first
    cdef readonly int doubt_count
    cdef uint64_t doubted_keys             # of all doubts
    cdef bint doubts_write(self, uint64_t hlc, uint64_t key_bit) noexcept
    cdef void add_doubt(self, Stamps stamps, uint64_t now_hlc) noexcept
    cdef bytes encoded_doubts(self)
    cdef int take(self, uint64_t until_hlc, uint64_t weak_hlc, const char* doubts, Py_ssize_t size) except -1


cdef inline uint64_t bit_of(const char* key) noexcept:
    """Return the bit that stands for a stored key, from its slot and its bucket."""
    return <uint64_t>1 << ((<uint8_t>key[1] ^ <uint8_t>key[2]) & 63)


cdef inline bint has_succeeded(Account account, uint64_t hlc, const char* key) noexcept:
    """Return whether the write of a stored key with this stamp has kept it, and has met its level."""
    return hlc <= account.until_hlc and not (
        account.doubted_keys & bit_of(key) and account.doubts_write(hlc, bit_of(key)))
