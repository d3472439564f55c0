from cluster.versions.fields cimport Input
from cluster.versions.parcels cimport Buffer, Change
from libc.stdint cimport uint32_t, uint64_t

cdef struct EntryHead:
    uint64_t term, index
    uint64_t complete          # the last index of the term that its leader knew to be complete
    uint32_t since             # the epoch under which that leader was elected
    int group


cdef class BodyWriter:
    cdef bytes body
    cdef Buffer buffer         # within `body`
    cdef int add(self, const EntryHead* head, list changes) except -1
    cdef int add_records(self, const EntryHead* head, Input records) except -1
    cdef size_t begin_entry(self, const EntryHead* head) except 0
    cdef int check_room(self, size_t size) except -1
    cdef int end_entry(self, size_t records_at) noexcept
    cdef bytes finish(self)

cdef BodyWriter new_writer(size_t entries, size_t record_bytes)
cdef Input open_body(const char* body, Py_ssize_t size) except *
cdef int take_entry(Input* source, EntryHead* head, Input* records) except -1
cdef int take_change(Input* records, Change* change) except -1
