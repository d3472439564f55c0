cdef class Locks:
    cdef object env
    cdef dict queues                       # see `held`
    cdef readonly dict running             # Execution that has had its keys -> its partitions
    cdef set working                       # Executions that have made progress since the last look
    cdef dict distant_turns                # keys with waiters -> the ms of their last turn since then
    cdef dict latest                       # keys that are locked but not in `queues`, or None
    cdef readonly dict claims              # key -> a heap of (rank, Waiter that claims it)
    cdef object resumed                    # the Execution that has its turn now, or None
    cdef dict waiters                      # the Waiters in all queues, as a dict for their order
    cdef readonly Py_ssize_t waiting       # their number
    cdef Py_ssize_t arrivals               # of all that have ever waited
    cdef bint has_timer
    cdef readonly object shared_reads      # the SharedReads of those who wait
    cdef readonly object mark_waits        # the MarkWaits of those whose keys a transaction holds
    cpdef bint acquire(self, dict keys) except -1
    cpdef bint acquire_for(self, execution, dict keys) except -1
    cdef bint are_held(self, dict keys) except -1
    cdef bint are_only(self, dict keys) except -1
    cpdef bint wait(self, execution) except -1
    cdef int set_timer(self) except -1
    cdef int enter_latest(self) except -1
    cpdef int release(self, dict keys) except -1
