cimport cython
from cluster.versions.hlc cimport Clock
from libc.stdint cimport int64_t


@cython.final
cdef class UnixClock(Clock):
    cdef public int64_t offset_ms          # the store's time less Unix time
    cdef public int64_t due_ms             # with a negative offset: the store's time jumps no sooner


cpdef int64_t unix_moment(Clock clock, int64_t stored_ms) noexcept
cpdef int64_t stored_moment(Clock clock, int64_t unix_ms) noexcept
cpdef int64_t unix_deadline(Clock clock, int64_t stored_ms) noexcept
cpdef int64_t stored_deadline(Clock clock, int64_t unix_ms) noexcept


cdef inline int64_t unix_now(Clock clock) noexcept:
    return unix_moment(clock, clock.now_ms)
