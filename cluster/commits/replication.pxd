cimport cython
from cluster.commits.leader cimport Entry


@cython.final
cdef class ReplicatedEntry(Entry):
    cdef int receive_heard(self, int position) except -1
    cdef int receive_unapplied(self, int position, int status, bint may_have) except -1
    cdef int choose(self) except -1
    cdef int extend_lease(self) except -1
