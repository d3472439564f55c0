from cluster.versions.fields cimport Input
from libc.stdint cimport uint32_t, uint64_t

cdef struct Span:
    uint32_t node
    uint64_t oldest_hlc, newest_hlc


cdef class Spans:
    cdef Span* spans                       # in ascending order of their nodes
    cdef Py_ssize_t count
    cdef int note(self, uint64_t hlc, uint32_t node) except -1
    cdef bint are_all_covered(self, dict cover) except -1
    cdef bint is_any_covered(self, dict cover) except -1
    cdef Py_ssize_t encoded_bytes(self) noexcept
    cdef char* put(self, char* at) noexcept
    cdef int take(self, Input* source) except -1
