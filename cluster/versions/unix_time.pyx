"""Translation between the store's time, which never goes back, and the Unix time that clients see.

All that is stored or compared is in the store's time, `Clock.now_ms`. Commands and dumps translate a time
where it comes in or goes out. The two times are equal until the system clocks are stepped
(cluster/members/system_time.py sets the offset):

    offset > 0   The clocks were set back, and the store's time has run on. All times differ by the offset.
    offset < 0   The clocks were set forward, and the store's time will jump after them, at `due_ms` or a
                 little later. A deadline before that differs by the offset. A later one is stored as Unix
                 time, which is what the store's time will be by then.

So a deadline that is set before the jump does not end early through it, and `unix_deadline` gives back what
`stored_deadline` was given. Times of 0 or less stand for "none" or "long ago", and are not translated. A
plain Clock has no offset.
"""

cimport cython
from libc.stdint cimport INT64_MAX


@cython.final
cdef class UnixClock(Clock):
    """A Clock that knows how far it is from Unix time."""

    def copy(self):
        """Return a clock with the present offset, for work that outlasts this turn."""
        cdef UnixClock copy = UnixClock(self.now_ms)
        copy.offset_ms, copy.due_ms = self.offset_ms, self.due_ms
        return copy


cpdef int64_t unix_moment(Clock clock, int64_t stored_ms) noexcept:
    """Return the Unix time of the present or of a past moment."""
    return moved(stored_ms, -offset_of(clock))


cpdef int64_t stored_moment(Clock clock, int64_t unix_ms) noexcept:
    return moved(unix_ms, offset_of(clock))


cpdef int64_t unix_deadline(Clock clock, int64_t stored_ms) noexcept:
    """A deadline that the coming jump will skip shows the time that it had left before the step."""
    if is_after_jump(clock, stored_ms):
        return max(stored_ms, unix_now(clock) + 1)         # the jump may be late
    return unix_moment(clock, stored_ms)


cpdef int64_t stored_deadline(Clock clock, int64_t unix_ms) noexcept:
    if is_after_jump(clock, unix_ms) and unix_ms > unix_now(clock):
        return unix_ms
    return stored_moment(clock, unix_ms)


cdef inline bint is_after_jump(Clock clock, int64_t unix_ms) noexcept:
    cdef int64_t offset_ms = offset_of(clock)
    return offset_ms < 0 and unix_ms >= (<UnixClock>clock).due_ms - offset_ms


cdef inline int64_t offset_of(Clock clock) noexcept:
    return (<UnixClock>clock).offset_ms if type(clock) is UnixClock else 0


cdef inline int64_t moved(int64_t time_ms, int64_t by_ms) noexcept:
    """The result stays positive, and the greatest time stays what it is."""
    if time_ms <= 0 or time_ms == INT64_MAX:
        return time_ms
    return INT64_MAX if by_ms > INT64_MAX - time_ms else max(time_ms + by_ms, 1)
