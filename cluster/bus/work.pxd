from libc.stdint cimport int32_t, uint32_t, uint64_t

cpdef enum:                        # what a busy signal names: NO_WORK, or a slot that may have the flags
    NO_WORK = -1
    CONFINED = 1 << 16             # no key of another slot of the partition is in use at that leader
    FILTERED = 1 << 17             # no key of the partition that is outside the signal's filter is

cpdef enum:
    PROMISE_AFTER_MS = 400         # as long as the shortest read lease


cdef class Work:
    cdef public int32_t slot       # of the logged command that this node has run last, or NO_WORK
    cdef public int32_t flags
    cdef public uint64_t keys      # the filter
    cdef public bint is_running    # the flags hold only while the command runs
    cdef public uint32_t signals   # counts before and after each signal, so it is odd during one
    cdef public uint32_t promise_after_ms  # no read lease that this node has asked for runs longer
    cdef uint32_t signals_before   # when the command began
    cdef void begin(self, int slot, int flags, uint64_t keys) noexcept
    cdef bint drop_filter(self) noexcept
    cdef int32_t begin_signal(self, uint64_t stalled_ms) noexcept nogil
    cdef void end_signal(self) noexcept nogil
