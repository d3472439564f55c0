from cluster.items.index cimport ItemIndex
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t


cdef class ItemWrites:
    cdef ItemIndex index
    cdef dict pending, cover
    cdef uint64_t hlc, actor
    cdef bint is_score
    cdef uint64_t added, removed           # the sums of the digests of the items that come and go
    cdef list versions
    cdef int write(self, bytes subkey, bytes value, bint adds, bint is_new) except -1
    cdef Version counted(self, bytes key, bytes value, const Row* there, bint is_live)
    cdef Version removal(self, Version version, const Row* there)
