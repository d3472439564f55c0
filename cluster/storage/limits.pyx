"""How large a key, its value and the items of a collection may be, on one node or on a cluster."""

from cluster.errors import KeyTooLong, PairTooLarge
from cluster.placement.keys cimport KEY_BYTES_MAX
from cpython.bytes cimport PyBytes_GET_SIZE

LENGTH_MAX = 1 << 62


cpdef int check_pair(Py_ssize_t key_bytes, Py_ssize_t value_bytes, int64_t pair_bytes_max) except -1:
    """Raise PairTooLarge for what no database takes. Only sizes that a thing in memory can have, so that
    their sum is a number."""
    if key_bytes > KEY_BYTES_MAX:
        raise KeyTooLong("a key", KEY_BYTES_MAX)
    if key_bytes + value_bytes > pair_bytes_max:
        raise PairTooLarge(key_bytes + value_bytes, pair_bytes_max)
    return 0


cpdef int check_collection_key(Py_ssize_t key_bytes) except -1:
    """Raise KeyTooLong for a key under which no collection may be stored."""
    if key_bytes > KEY_BYTES_MAX:
        raise KeyTooLong("a key", KEY_BYTES_MAX)
    if key_bytes > COLLECTION_KEY_BYTES_MAX:
        raise KeyTooLong("the key of a collection", COLLECTION_KEY_BYTES_MAX)
    return 0


cdef Py_ssize_t check_items(Py_ssize_t key_bytes, dict changes, int64_t pair_bytes_max) except -1:
    """The bytes of all items; raises PairTooLarge where one of them is too large. Items may be removed
    under any key, since earlier releases have stored some collections under longer ones."""
    cdef Py_ssize_t total = 0, size
    cdef bytes subkey, value
    for subkey, value in changes.items():
        if value is not None:
            size = PyBytes_GET_SIZE(subkey) + PyBytes_GET_SIZE(value)
            check_collection_key(key_bytes)
            check_pair(key_bytes, size, pair_bytes_max)
            total += size
    return total
