from cluster.versions.fields cimport Input
from libc.stdint cimport uint32_t, uint64_t

cdef struct EntryHead:
    uint64_t term, index
    uint64_t complete          # the last index of the term that its leader knew to be complete
    uint32_t since             # the epoch under which that leader was elected
    int group


cdef class BodyWriter:
    cdef char* start
    cdef Py_ssize_t size, capacity
    cdef int add(self, const EntryHead* head, list changes) except -1
    cdef bytes finish(self)

cdef Input open_body(const char* body, Py_ssize_t size) except *
cdef int take_entry(Input* source, EntryHead* head, Input* records) except -1
cdef list versions_of(Input records)
