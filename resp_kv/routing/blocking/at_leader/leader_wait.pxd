from resp_kv.routing.blocking.at_leader.service cimport Waiter


cdef class LeaderWait:
    cdef public object origin, ticket, command, key, levels, resp
    cdef public object client, args, signature, phase, rank, job, answer
    cdef public object due_ms, timeout_ms
    cdef public long leader, sends
    cdef public bint is_dismissed, is_ending

    cpdef served(self, bytes reply)
    cpdef note_idle(self, bint is_idle)
    cpdef finish(self, answer)
