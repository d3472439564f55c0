from libc.stdint cimport uint32_t, uint64_t
from resp_kv.resp.writer cimport ReplyBuffer

cdef enum Left:                        # of `flush`
    ALL_SENT = 0
    SOME_LEFT = 1                      # the socket takes no more now
    BROKEN = 2
    WAITS = 3                          # for the other side, with TLS
    HELD = 4                           # the rest waits for a sync

cdef enum:                             # of `receive`
    NOTHING_YET = -1
    LOST = -2


cdef class Stream:
    cdef readonly int fd
    cdef readonly object sock
    cdef int epoll_fd
    cdef ReplyBuffer out
    cdef uint32_t armed                # events that epoll watches for
    cdef Py_ssize_t cleared            # of a client's unsent bytes: the first ones, which may leave
    cdef Py_ssize_t held               # those behind them, which wait for syncs (held_output.pyx)
    cdef readonly str reason           # why it is lost or broken, if there is more to say than that; or None
    cdef ssize_t receive(self, char* buffer, size_t room) noexcept
    cdef int transmit(self, const char* text, Py_ssize_t count, Py_ssize_t* sent) noexcept
    cdef int flush_spool(self, uint64_t* counter, Py_ssize_t kept) noexcept
    cdef int flush(self, uint64_t* counter, Py_ssize_t kept) noexcept
    cdef bint arm(self, uint32_t events) noexcept
