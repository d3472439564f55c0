cimport cython
from cluster.bus.deadline cimport WAITS_KEPT, Waits
from cluster.bus.waits cimport ms_in
from libc.stdint cimport uint64_t
from resp_kv.node.traffic cimport Traffic


@cython.final
cdef class SlowCalls:
    cdef object node
    cdef Traffic traffic
    cdef public object unsent              # on a node with sockets: dispatch/unsent.pyx; else None
    cdef list unsent_ids                   # of entries whose replies have come from replicas in this batch
    cdef list unsent_quick                 # such replies that are not slow so far
    cdef public uint64_t left_out          # slow commands that got no entry
    cdef public uint64_t burst
    cdef dict allowances                   # by kind of slow command
    cdef dict runs                         # client -> [(row, args, usec), ...] of the job that ends; or None
    cdef uint64_t ran_usec                 # their sum
    cdef uint64_t nested_usec              # of the slow commands inside the transaction that runs here
    cdef bint admits(self, uint64_t name, const Waits* waits, uint64_t usec, uint64_t now_ms) except -1
    cdef int hold_up(self, uint64_t ms) except -1
    cdef int note_local(self, client, row, list args, uint64_t run_usec, Waits waits, int level) except -1
    cdef int note_routed(self, client, row, list args, uint64_t usec, uint64_t run_usec, Waits waits,
                         int level) except -1
    cdef uint64_t take_run(self, client, row, list args) except? 0
    cdef tuple described(self, const Waits* waits)


cdef inline bint is_slow(Traffic traffic, uint64_t usec) noexcept:
    return traffic.slow_usec >= 0 and usec >= <uint64_t>traffic.slow_usec


cdef inline uint64_t name_of(row) noexcept:
    """Return a number that stands for a command, for `admits`."""
    return <uint64_t><void*>row


cdef inline uint64_t waited_usec(const Waits* waits) noexcept:
    cdef uint64_t ms = 0
    cdef int at
    for at in range(WAITS_KEPT):
        ms += ms_in(waits.longest[at])
    return 1000 * ms
