from libc.stdint cimport int64_t, uint64_t


cdef class Timekeeper:
    cdef public int64_t correction_ms      # what to add to the system clock
    cdef readonly bint agreed              # a majority has been near each other since the start
    cdef readonly uint64_t jumps           # how often the system clock was set
    cdef int members, me
    cdef frozenset witnesses               # the members whose clocks count
    cdef int64_t drift_ms_max
    cdef int64_t offset_ms                 # system clock - monotonic clock, in the last turn
    cdef bint began
    cdef uint64_t jumped_ms, turn_ms       # monotonic: when it was set last, when the last turn was
    cdef uint64_t drained_ms               # from then on messages are not from before a pause
    cdef uint64_t returned_ms              # monotonic: when the correction last went a little way back
    cdef list heard_of                     # of each member: (its clock - our monotonic clock, when), or None
    cdef dict heard_lately                 # the same by member, of the last few seconds
    cpdef int64_t ahead_ms(self, int member, uint64_t now_ms, uint64_t monotonic_ms) except? -1
    cdef int go_back(self, int64_t apart_ms, uint64_t monotonic_ms) except -1
    cdef uint64_t time(self, uint64_t wall_ms, uint64_t monotonic_ms) noexcept
