"""The keys of the hidden records of transactions across slots (resp_kv/routing/across).

They have the form of a receipt's key (atomic/receipts.pyx), with an origin and a session that no node has:

    part   := first slot of the partition u16 | 0xFD | 255 | 12 u16 | 0xFD | 3 zero bytes | lane u64
    alias  := slot and bucket of the user's key      | 255 | 12 u16 | 0xFC | 3 zero bytes | digest u64

The last number is little-endian. The parts of a partition are neighbours, so one short scan finds them.
A replica reads only the start of a part's value, which says how much room its disk must keep.
"""

from cluster.placement.keys cimport DATABASE_AT, PREFIX_BYTES, RECEIPT_NAME_BYTES, RECEIPTS, SLOTS
from cluster.versions.fields cimport Input, put_u64, take_number
from libc.stdint cimport uint8_t, uint64_t
from libc.string cimport memcmp, memset


cdef enum:
    HIDDEN_KEY_BYTES = PREFIX_BYTES + RECEIPT_NAME_BYTES
    HIDDEN_NUMBER_AT = HIDDEN_KEY_BYTES - 8
    PART_ORIGIN = 0xFD
    ALIAS_ORIGIN = 0xFC
    HELD_PART = 1                      # the first byte of its value
    ONLY_REMOVES_AT = 1
    WEIGHT_AT = 2


cdef inline bytes hidden_key(int slot, uint8_t bucket, uint8_t origin, uint64_t number):
    cdef uint8_t[HIDDEN_KEY_BYTES] key
    memset(key, 0, HIDDEN_KEY_BYTES)
    key[0] = slot >> 8
    key[1] = slot & 0xFF
    key[2] = bucket
    key[DATABASE_AT] = RECEIPTS
    key[PREFIX_BYTES - 1] = RECEIPT_NAME_BYTES
    key[PREFIX_BYTES] = origin
    put_u64(<char*>key + HIDDEN_NUMBER_AT, number)
    return (<char*>key)[:HIDDEN_KEY_BYTES]


cdef inline bint is_part_key(const char* key, Py_ssize_t size) noexcept nogil:
    return (<uint8_t>key[DATABASE_AT] == RECEIPTS and size == HIDDEN_KEY_BYTES
            and <uint8_t>key[0] < SLOTS >> 8 and memcmp(key + PREFIX_BYTES, b"\xfd\0\0\0", 4) == 0)


cdef inline bint is_alias_key(const char* key, Py_ssize_t size) noexcept nogil:
    return (<uint8_t>key[DATABASE_AT] == RECEIPTS and size == HIDDEN_KEY_BYTES
            and <uint8_t>key[0] < SLOTS >> 8 and memcmp(key + PREFIX_BYTES, b"\xfc\0\0\0", 4) == 0)


cdef inline uint64_t held_weight(const char* value, Py_ssize_t size) except? 0:
    """Return how many bytes the end of a stored part may write, or 0 unless it is held."""
    if size <= WEIGHT_AT or value[0] != HELD_PART:
        return 0
    cdef Input source = Input(<const uint8_t*>value + WEIGHT_AT, <const uint8_t*>value + size)
    return take_number(&source)
