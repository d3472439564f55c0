cimport cython
from resp_kv.routing.blocking.at_leader.leader_queues cimport LeaderQueues
from resp_kv.routing.blocking.at_leader.leader_wait cimport LeaderWait
from resp_kv.routing.blocking.messages cimport Messenger
from resp_kv.routing.blocking.pending_pops cimport PendingPops


cdef class Origin:
    cdef public object blocked, router, node, env, roster, session, rank, renew_ms, unpause_ms
    cdef public Messenger messenger
    cdef public PendingPops pending_pops
    cdef public LeaderQueues queues
    cdef public dict waits, hints, due, paused
    cdef public long retries

    @cython.locals(wait=LeaderWait)
    cpdef LeaderWait new_wait(self, client, command, args, stored)

    cpdef forget(self, LeaderWait wait)
    cpdef remove(self, LeaderWait wait)
    cpdef LeaderWait wait_of(self, ticket)


cpdef signature_of(client, command, args, levels)
