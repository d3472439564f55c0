from cluster.items.index cimport ItemIndex
from cluster.storage.replica cimport Replica
from cluster.storage.residents cimport Residents


cdef class Indexes:
    cdef object env
    cdef Replica replica
    cdef readonly Residents residents
    cdef readonly dict held                # prefix of the items -> ItemIndex
    cpdef ItemIndex of(self, bytes items)
    cdef ItemIndex if_stored(self, bytes items)
