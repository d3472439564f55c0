from cluster.bus.wire cimport Frame
from cluster.leases.bypasses cimport Bypasses
from cluster.leases.gaps cimport Gaps
from cluster.leases.grantor cimport Grantor
from cluster.leases.holder cimport Holder
from cluster.leases.renewals cimport Renewals


cdef class Leases:
    cdef readonly Grantor grantor
    cdef readonly Holder holder
    cdef readonly Gaps gaps
    cdef readonly Bypasses bypasses
    cdef readonly Renewals renewals
    cdef int receive(self, int member, object link, const Frame* frame) except -1
    cdef int tick(self) except -1
