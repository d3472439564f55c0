from cluster.collections.tree cimport Tree
from libc.stdint cimport uint64_t

cdef enum:
    FEW = 128
    SHORT_BYTES = 64               # that a name or a value may have for Redis to keep them packed
    HASH_BITS = 48                 # of a cursor: every client's numbers hold so much

cdef enum Part:                # what `items` lists
    NAMES = 0
    VALUES = 1
    PAIRS = 2


cdef class Fields:
    cdef dict few                  # None when there are many
    cdef Tree many
    cdef bint is_paged
    cdef dict arrival              # of a paged one that has few short names: these, in their order; else None
    cdef bint is_arrival_shared    # so it is copied before it changes
    cdef dict share_arrival(self)
    cdef dict own_arrival(self)
    cdef int attach(self, Tree tree) except -1
    cdef Py_ssize_t size(self) noexcept
    cdef object get(self, bytes name)
    cdef bint has(self, bytes name) except -1
    cdef bint put(self, bytes name, object value) except -1
    cdef bint remove(self, bytes name) except -1
    cdef int take(self, items) except -1
    cdef tuple scan_few(self, list pairs, uint64_t cursor, Py_ssize_t count)
    cdef list items(self, int part)


cdef uint64_t name_hash(bytes name) noexcept
