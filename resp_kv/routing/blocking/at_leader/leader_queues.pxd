from resp_kv.routing.blocking.at_leader.service cimport Service, Waiter
from resp_kv.routing.blocking.messages cimport LaneNumbers, Messenger


cdef class LeaderQueues:
    cdef public object node, pending_pops, env, roster, replica, queues, sweeps, number, rank, check_ms
    cdef public Messenger messenger
    cdef public LaneNumbers known
    cdef public dict awaited, waiters, terms, joinable, lingering, served_hlcs, dbs
    cdef public set filled

    cpdef db_of(self, database)
    cpdef bint is_leading(self, leader) except -1
    cpdef bint is_reachable(self, member) except -1
    cpdef enqueue(self, Waiter waiter, demand, rank, timeout_ms)
    cpdef remove(self, Waiter waiter)
    cpdef bint join(self, number, Waiter waiter, timeout_ms) except -1
