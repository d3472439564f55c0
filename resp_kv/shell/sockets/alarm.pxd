"""A timer as a descriptor in the driver's epoll set. Unlike a timer of the loop, it can be moved or cleared
without making an object or giving the loop work."""

from libc.stdint cimport uint64_t
from posix.time cimport CLOCK_MONOTONIC, itimerspec, timespec

cdef extern from "sys/timerfd.h" nogil:
    int timerfd_create(int clock, int flags)
    int timerfd_settime(int fd, int flags, const itimerspec* wanted, itimerspec* before)
    int TFD_CLOEXEC, TFD_TIMER_ABSTIME

cdef struct Alarm:
    int fd                     # negative if it could not be opened
    uint64_t due_ns            # 0: it is not set


cdef inline Alarm open_alarm() noexcept:
    return Alarm(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC), 0)


cdef inline void set_alarm(Alarm* alarm, uint64_t due_ns) noexcept:
    """The descriptor is readable from then on, until another time is set. 0 means never."""
    cdef itimerspec wanted
    if due_ns != alarm.due_ns:
        alarm.due_ns = due_ns
        wanted.it_interval = timespec(0, 0)
        wanted.it_value = timespec(due_ns // 1_000_000_000, due_ns % 1_000_000_000)
        timerfd_settime(alarm.fd, TFD_TIMER_ABSTIME, &wanted, NULL)
