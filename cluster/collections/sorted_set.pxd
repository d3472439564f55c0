from cluster.collections.named cimport Named
from cluster.collections.tree cimport Tree
from libc.stdint cimport uint64_t


cdef class SortedSet(Named):       # its fields: member -> score, a float
    cdef Tree order                # (score, member); None: few, and nobody has asked
    cdef bint place(self, bytes member, object score) except -1
    cdef Tree ordered(self)
    cpdef object score(self, bytes member)
    cpdef bint put(self, bytes member, double score, bint adds=*) except -1
    cdef int change(self, bytes member, object old, double score, bint adds) except -1
    cdef int discard(self, bytes member, double old) except -1
    cpdef Py_ssize_t rank(self, bytes member, double score) except -1
    cpdef Py_ssize_t below(self, double score, bint inclusive) except -1
    cpdef list slice(self, Py_ssize_t rank, Py_ssize_t count, bint backwards=*)


cdef uint64_t number_of(double score) noexcept
cdef double score_in(uint64_t number) noexcept
cdef bytes as_stored(double score)
cdef double stored_score(bytes text) except? -1
