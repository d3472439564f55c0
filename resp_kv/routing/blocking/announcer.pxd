from resp_kv.routing.blocking.messages cimport Messenger


cdef class Announcer:
    cdef public object session, env, roster, plans, former_plans
    cdef public Messenger messenger
    cdef public dict gathered
    cdef public bint has_timer
    cpdef send_held(self, ticket, key, frame)
    cpdef gather(self, ticket, key)
    cpdef take_along(self, ticket, key)
