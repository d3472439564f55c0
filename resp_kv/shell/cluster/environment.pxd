from cluster.environment cimport Environment
from libc.stdint cimport uint64_t
from resp_kv.shell.sockets.driver cimport Driver


cdef class ShellEnvironment(Environment):
    cdef public Driver driver
    cdef public list links             # by member: the ready Link that this node opened, or None
    cdef public bint is_stopped        # timers do nothing any more, since the store is about to close
    cpdef uint64_t steady_ms(self)
    cdef public object peers, loop, walker, keeper, busy_time
