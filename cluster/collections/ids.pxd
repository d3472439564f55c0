from cluster.collections.tree cimport Tree
from libc.stdint cimport uint64_t


cdef class Ids:
    cdef Tree tree


cdef uint64_t number_in(bytes text) except? 0
