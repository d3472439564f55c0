from cluster.versions.expiry cimport Expiry
from cluster.versions.row cimport Row
from libc.stdint cimport uint64_t


cdef class Version:
    cdef readonly bytes key, value
    cdef readonly uint64_t hlc, actor, annotation
    cdef Expiry expiry
    cdef readonly bint tombstone
    cdef bytes subkey          # of an item that a command has written at this node, else None
    cdef int lend(self, Row* row) except -1

cdef Version version_from(bytes key, const Row* row)
