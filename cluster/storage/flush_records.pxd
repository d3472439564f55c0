# A flush as a version, so that it travels in entries of the commit log, in votes, bundles and hints like the
# writes beside it. It is a tombstone whose dot is that of the flush. A replica does not store it, but sweeps
# the database below that dot (Replica.sweep), so it may arrive before or after any other version.
#
# Its key has the form of a receipt's (atomic/receipts.pyx), with an origin that no member has:
#
#     key := a slot of the database u16 | 0 | 255 | 12 u16 | 0xFFFF | 9 zero bytes | physical database u8

from cluster.placement.keys cimport DATABASE_AT, PREFIX_BYTES, RECEIPT_NAME_BYTES, RECEIPTS, SLOTS
from libc.stdint cimport uint8_t
from libc.string cimport memset

cdef enum:
    FLUSH_KEY_BYTES = PREFIX_BYTES + RECEIPT_NAME_BYTES


cdef inline bytes flush_key(const char* stored):
    """Return the key of the flush record for the whole database of a stored key."""
    cdef uint8_t[FLUSH_KEY_BYTES] key
    memset(key, 0, sizeof(key))
    key[0], key[1] = stored[0], stored[1]
    key[DATABASE_AT], key[PREFIX_BYTES - 1] = RECEIPTS, RECEIPT_NAME_BYTES
    key[PREFIX_BYTES] = key[PREFIX_BYTES + 1] = 0xFF
    key[FLUSH_KEY_BYTES - 1] = stored[DATABASE_AT]
    return (<char*>key)[:sizeof(key)]


cdef inline bint is_flush_key(const char* key, Py_ssize_t key_bytes) noexcept:
    return (key_bytes == FLUSH_KEY_BYTES and <uint8_t>key[DATABASE_AT] == RECEIPTS
            and <uint8_t>key[0] < SLOTS >> 8 and <uint8_t>key[PREFIX_BYTES] == 0xFF)


cdef inline int flushed_database(const char* key) noexcept:
    """Return the physical database that a flush record empties."""
    return <uint8_t>key[FLUSH_KEY_BYTES - 1]
