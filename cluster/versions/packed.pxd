from cluster.versions.fields cimport Input
from cluster.versions.opened cimport Opened
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t, uint64_t


cdef struct Packed:                # a small collection; it borrows the bytes of its record
    Opened head                    # with the position of `next_item`
    const uint8_t* first           # the first item
    Py_ssize_t stored              # the number of items, including the dead ones


cdef bint open_packed(const Row* row, uint64_t now_ms, Packed* packed) except -1
cdef bint next_item(Packed* packed, Input* subkey, Input* value) except -1
cdef Py_ssize_t count_items(Packed* packed) except -1
cdef bint find_item(Packed* packed, const char* subkey, Py_ssize_t subkey_bytes, Input* value) except -1
cdef list packed_items(Packed* packed)

cdef bytes changed_packed(const Row* row, dict changes, Py_ssize_t items_max, Py_ssize_t bytes_max)
cdef bytes timed_packed(bytes value, uint64_t hlc, uint64_t actor, uint64_t deadline_ms)
cdef bytes new_packed(uint8_t tag, uint64_t hlc, uint64_t actor, dict changes, Py_ssize_t items_max,
                      Py_ssize_t bytes_max)


cdef inline void open_nothing(Packed* packed) noexcept:
    """Make it the empty collection of an absent key."""
    packed.first = NULL
    packed.stored = packed.head.size = 0


cdef inline void rewind(Packed* packed) noexcept:
    """Make `next_item` start again."""
    packed.head.items.at, packed.head.size = packed.first, packed.stored


cdef inline bytes text_of(Input text):
    return PyBytes_FromStringAndSize(<const char*>text.at, text.end - text.at)
