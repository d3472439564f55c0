from resp_kv.routing.blocking.messages cimport make_ticket


cdef class OwnPops:
    cdef public object roster, session, doubts, start, last, sequence
    cdef public dict stages
    cdef public list free_lanes
    cdef public long lanes
    cpdef take_ticket(self)
    cpdef bint is_returning(self, ticket) except -1
    cpdef end(self, ticket)
