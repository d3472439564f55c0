from resp_kv.routing.blocking.announcer cimport Announcer
from resp_kv.routing.blocking.messages cimport LaneNumbers


cdef class Witness:
    cdef public Announcer announcer
    cdef public LaneNumbers delivered
    cdef public object roster, env, early_ends
    cpdef note(self, ticket, end, bint is_held)
    cpdef end_of(self, ticket)
    cpdef take_end(self, ticket)
