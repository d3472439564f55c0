cimport cython
from resp_kv.routing.blocking.announcer cimport Announcer
from resp_kv.routing.blocking.inquiry cimport Witness
from resp_kv.routing.blocking.own_pops cimport OwnPops
from resp_kv.routing.blocking.pop_log cimport PopLog, StoredPop


cdef class PendingPop:
    cdef public object ticket, key, undo, state
    cdef public StoredPop stored
    cdef public long long size, store_ms, ask_ms, silent_ms, due_ms


cdef class PendingPops:
    cdef public object router, node, roster, env, reach
    cdef public object pops
    cdef public long long size
    cdef public OwnPops own
    cdef public PopLog log
    cdef public Announcer announcer
    cdef public Witness witness

    cpdef confirm_soon(self, ticket, key)
    cpdef PendingPop pop_in(self, ticket, key, body, fields)

    @cython.locals(pop=PendingPop)
    cpdef record_receipt(self, ticket, key)

    @cython.locals(former=PendingPop)
    cpdef hold(self, PendingPop pop)

    cpdef delivered(self, ticket)

    @cython.locals(pop=PendingPop)
    cpdef forget(self, ticket)

    cpdef long long end_of(self, timer) except? -1
