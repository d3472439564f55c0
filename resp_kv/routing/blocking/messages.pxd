cimport cython


cdef class Messenger:
    cdef public object env, roster
    cdef public dict handlers
    cpdef receive(self, member, dict header, key, body)


cdef class LaneNumbers:
    cdef public dict members

    @cython.locals(sessions=dict, lanes=dict)
    cpdef bint advance(self, ticket) except -1

    @cython.locals(sessions=dict, lanes=dict)
    cpdef last_in(self, ticket)


cpdef make_ticket(origin, session, number)
cpdef ticket_in(dict header)
