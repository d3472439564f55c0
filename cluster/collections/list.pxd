from cluster.collections.collection cimport Collection
from cluster.collections.tree cimport Tree
from libc.stdint cimport uint64_t


cdef bytes end_position(bint left, uint64_t hlc, uint64_t actor)


cdef class List(Collection):
    cdef Tree tree
    cdef int store(self, bytes position, bytes value) except -1
    cdef int discard(self, bytes position) except -1
    cdef bytes position(self, Py_ssize_t index)
    cpdef bytes pop(self, bint left)
    cpdef bytes remove(self, Py_ssize_t index)
