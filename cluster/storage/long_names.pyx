"""Items whose name is too long for a key of the engine: a job that is a member of a sorted set, for example.

On a single node the name of an item is part of its record's key (residents.pyx), and a key has at most 64 KB.
A longer name moves into the value, and its digest takes its place:

    key   = prefix | MARKER | SHA-256 of the name
    value = length of the name u32 | name | value of the item

A short name that looks like such a digest is stored in the same way, so no two names share a key.
"""

from hashlib import sha256

from cluster.placement.keys cimport PREFIX_BYTES
from cluster.storage.limits cimport COLLECTION_KEY_BYTES_MAX
from libc.string cimport memcmp, memcpy

cdef enum:
    MARKER_BYTES = 16
    DIGEST_NAME_BYTES = MARKER_BYTES + 32
    LENGTH_BYTES = 4
    PLAIN_KEY_BYTES_MAX = PREFIX_BYTES + 1 + COLLECTION_KEY_BYTES_MAX      # of a record, with its name

cdef const char* MARKER = b"\xfe\xd3\x1c\x8along-name\x96\x07\xe1"


cdef bytes stored_name(Py_ssize_t prefix_bytes, bytes name):
    """Return what follows the prefix in the key of an item's record: most often `name` itself."""
    cdef Py_ssize_t size = len(name)
    if size < DIGEST_NAME_BYTES or not (is_digest(name, size) or (
            size > DIGEST_NAME_BYTES and prefix_bytes + size > PLAIN_KEY_BYTES_MAX)):
        return name
    return MARKER[:MARKER_BYTES] + sha256(name).digest()


cdef tuple stored_item(Py_ssize_t prefix_bytes, bytes name, bytes value):
    """Return (stored name, value of the record). The value None of a removed item stays None."""
    cdef bytes stored = stored_name(prefix_bytes, name)
    if stored is name or value is None:
        return stored, value
    return stored, b"".join((len(name).to_bytes(LENGTH_BYTES, "little"), name, value))


cdef StoredItem item_in(const char* name, uint32_t name_bytes, const Row* row) noexcept nogil:
    """Return the item of a live record with this stored name. It borrows from both arguments."""
    cdef StoredItem item
    cdef uint32_t size
    item.name, item.name_bytes, item.value, item.value_bytes = name, name_bytes, row.value, row.value_bytes
    if is_digest(name, name_bytes) and row.value_bytes >= LENGTH_BYTES:
        memcpy(&size, row.value, LENGTH_BYTES)
        if size <= row.value_bytes - LENGTH_BYTES:
            item.name, item.name_bytes = row.value + LENGTH_BYTES, size
            item.value, item.value_bytes = item.name + size, row.value_bytes - LENGTH_BYTES - size
    return item


cdef inline bint is_digest(const char* name, Py_ssize_t size) noexcept nogil:
    return size == DIGEST_NAME_BYTES and memcmp(name, MARKER, MARKER_BYTES) == 0
