from cluster.versions.head cimport Head
from cluster.versions.opened cimport Opened
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.version cimport Version
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef enum:
    TREE = 105                     # b"i", the section of the items that are counted and ranked
    LOOSE = 103                    # b"g", that of the other items of a stream


cdef class LiveItem:
    cdef readonly bytes text, value
    cdef uint64_t hlc, actor, digest


cpdef bytes prefix_of(bytes stored, Head head)
cpdef bytes prefix_for(bytes stored, uint8_t tag, uint64_t generation)
cpdef bytes stored_at(bytes key)
cpdef bytes item_key(bytes prefix, bytes subkey)
cdef bytes record_key(bytes prefix, char section, uint64_t number, bytes text)
cdef bytes subkey_of(uint8_t tag, char section, bytes text)
cdef bytes text_of(uint8_t tag, bytes subkey, char* section, uint64_t* number)
cdef bint is_too_long(Py_ssize_t prefix_bytes, bytes text) noexcept
cpdef Version put_version(bytes prefix, bytes subkey, bytes value, uint64_t hlc, uint64_t actor)
cdef bint take_shown_item(const Row* row, Unwrapped* shown) except -1
cdef LiveItem live_item(bytes key, const Row* row, dict cover)
cdef bint add_digest(uint64_t* total, bytes key, const Row* row, dict cover) except -1
cpdef uint32_t witness_for(Head head) except? 0
cdef bint has_witness(Head head) except -1
cdef bint has_opened_witness(const Opened* head) noexcept
