from cluster.bus.wire cimport Frame, Header
from cluster.commits.entries cimport EntryHead
from cluster.requests.coordinator cimport Coordinator


cdef class KeptEntries:
    cdef Coordinator coordinator
    cdef readonly object entries           # (group, term, index) -> Kept, the oldest first
    cdef readonly dict bases               # stored key -> its last Version among them
    cdef Py_ssize_t size                   # of their Versions
    cdef int keep(self, const EntryHead* head, list versions) except -1
    cdef list take(self, tuple name)
    cdef int forget_old(self) except -1
    cdef int receive(self, int member, object link, const Frame* frame) except -1
    cdef list rebuild(self, const Frame* frame, int group)
    cdef int store(self, int member, object link, Header header, list versions) except -1
