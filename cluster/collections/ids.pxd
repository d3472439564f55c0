from cluster.collections.tree cimport Tree
from libc.stdint cimport uint64_t


cdef class Ids:
    cdef Tree tree
    cpdef bint put(self, bytes id, value) except -1
    cpdef get(self, bytes id)
    cpdef bint remove(self, bytes id) except -1
    cpdef Py_ssize_t rank(self, bytes id, bint inclusive=*) except -1
    cpdef list slice(self, Py_ssize_t rank, Py_ssize_t count, bint backwards=*)


cdef uint64_t number_in(bytes text) except? 0
