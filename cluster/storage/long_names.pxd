from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t

cdef struct StoredItem:
    const char* name
    const char* value
    uint32_t name_bytes, value_bytes

cdef bytes stored_name(Py_ssize_t prefix_bytes, bytes name)
cdef tuple stored_item(Py_ssize_t prefix_bytes, bytes name, bytes value)
cdef StoredItem item_in(const char* name, uint32_t name_bytes, const Row* row) noexcept nogil
