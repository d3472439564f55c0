"""A socket in the driver's epoll set: bytes in, bytes out, and which of both it is watched for.

Clients and other nodes come and go by the same few system calls. What is done with the bytes, and what it
means that some are left or that the socket is broken, is decided by their owners (driver.pyx, links.pyx).
"""

from libc.errno cimport EAGAIN, EINTR, errno as c_errno
from resp_kv.shell.sockets.epoll cimport (
    EPOLL_CTL_ADD, EPOLL_CTL_MOD, EPOLLIN, MSG_DONTWAIT, MSG_NOSIGNAL, epoll_ctl, epoll_event, recv,
    send,
)

cdef enum:
    SPOOL_READ_BYTES = 256 * 1024
cdef char[SPOOL_READ_BYTES] from_spool


cdef class Stream:
    """`out` is what its owner writes into."""

    def __init__(self, int epoll_fd, sock, ReplyBuffer out, uint32_t events=EPOLLIN):
        cdef epoll_event event
        self.epoll_fd, self.sock, self.out, self.fd = epoll_fd, sock, out, sock.fileno()
        self.armed = event.events = events
        event.data.fd = self.fd
        if epoll_ctl(epoll_fd, EPOLL_CTL_ADD, self.fd, &event) < 0:
            raise OSError(c_errno, "epoll_ctl")

    cdef ssize_t receive(self, char* buffer, size_t room) noexcept:
        """How many bytes were read; 0: the other side sends no more; NOTHING_YET; LOST."""
        cdef ssize_t count = recv(self.fd, buffer, room, MSG_DONTWAIT)
        if count >= 0:
            return count
        return NOTHING_YET if c_errno == EAGAIN or c_errno == EINTR else LOST

    cdef int transmit(self, const char* text, Py_ssize_t count, Py_ssize_t* sent) noexcept:
        """Send what the socket takes of the bytes behind the `sent` ones, and count it there: one of Left."""
        cdef ssize_t taken
        while sent[0] < count:
            taken = send(self.fd, text + sent[0], count - sent[0], MSG_NOSIGNAL | MSG_DONTWAIT)
            if taken >= 0:
                sent[0] += taken
            elif c_errno == EAGAIN:
                return SOME_LEFT
            elif c_errno != EINTR:
                return BROKEN
        return ALL_SENT

    cdef int flush(self, uint64_t* counter, Py_ssize_t kept) noexcept:
        """Send what the socket takes, except for the last `kept` bytes, and count it: one of Left."""
        cdef Py_ssize_t before = self.out.sent
        cdef int left = self.flush_spool(counter, kept) if self.out.spooled else ALL_SENT
        if left == ALL_SENT:
            left = self.transmit(self.out.start, self.out.size - kept, &self.out.sent)
            counter[0] += self.out.sent - before
        if left == ALL_SENT and not kept:
            self.out.release()
        elif left == ALL_SENT or left == SOME_LEFT:
            self.out.compact()
        return HELD if left == ALL_SENT and kept else left

    cdef int flush_spool(self, uint64_t* counter, Py_ssize_t kept) noexcept:
        cdef Py_ssize_t sent, count
        cdef int left = ALL_SENT
        try:
            while self.out.spooled and self.out.unsent() > kept and left == ALL_SENT:
                sent, count = 0, min(self.out.unsent() - kept, <Py_ssize_t>SPOOL_READ_BYTES)
                left = self.transmit(from_spool, self.out.peek_spool(from_spool, count), &sent)
                self.out.use_spool(sent)
                counter[0] += sent
        except OSError as error:
            self.reason = f"its spool cannot be read: {error}"
            return BROKEN
        return left

    cdef bint arm(self, uint32_t events) noexcept:
        """Be told of these events from now on. False: the socket is broken."""
        cdef epoll_event event
        if self.armed == events:
            return True
        event.events, event.data.fd = events, self.fd
        if epoll_ctl(self.epoll_fd, EPOLL_CTL_MOD, self.fd, &event) < 0:
            return False
        self.armed = events
        return True

    def close(self):
        """What was not sent is dropped."""
        self.sock.close()
