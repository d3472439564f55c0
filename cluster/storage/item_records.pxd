from cluster.paging.paged_tree cimport Records
from cluster.storage.store cimport Store
from libc.stdint cimport uint64_t

cdef enum:
    ID_BYTES = 8
    OWNER_SECTION = 102            # b"f"
    MOVED_ACTOR = 1 << 30          # in no dot of a single node


cdef class ItemRecords(Records):
    cdef object shared
    cdef Store store
    cdef readonly bytes prefix
    cdef uint64_t actor                    # of what it writes
    cdef bint is_synchronous(self) except -1
    cdef bytes key_of(self, char section, uint64_t number, bytes text)
    cdef bytes read(self, bytes key)
    cdef uint64_t write(self, bytes key, bytes value) except 0
    cdef uint64_t write_item(self, char section, uint64_t number, bytes text, bytes value) except 0
    cdef tuple item_in(self, bytes name, bytes value)


cdef bytes key_in(bytes prefix, char section, uint64_t number, bytes text, Py_ssize_t text_bytes_max)
