from libc.stdint cimport int64_t

cdef enum:
    COLLECTION_KEY_BYTES_MAX = 65_000      # leaves room for the name of an item in a key of the store

cpdef int check_pair(Py_ssize_t key_bytes, Py_ssize_t value_bytes, int64_t pair_bytes_max) except -1
cdef Py_ssize_t check_items(Py_ssize_t key_bytes, dict changes, int64_t pair_bytes_max) except -1
