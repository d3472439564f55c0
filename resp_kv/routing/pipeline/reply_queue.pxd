from cluster.requests.request cimport Sink
from resp_kv.resp.writer cimport ReplyBuffer


cdef class Reply(Sink):
    cdef readonly bint done_with
    cdef ReplyBuffer after         # what was answered at once behind it; None: nothing
    cdef Reply later               # the next in the line
    cdef void* earlier             # the Reply before it, which the line holds; NULL: it is the first
    cdef int write(self, ReplyBuffer out) except -1


cdef class ReplyQueue:
    cdef ReplyBuffer out           # goes to the socket
    cdef Reply first, last         # of those that are owed
    cdef readonly Py_ssize_t count
    cdef bint woken                # its connection is told that some may leave
    cdef bint cut                  # nothing more is written: the connection closes
    cdef int add(self, Reply reply) except -1
    cdef int insert(self, Reply reply, Reply later) except -1
    cdef bint head_is_done(self) noexcept
    cdef Reply pop(self)
    cdef ReplyBuffer end(self)
    cdef int drain(self) except -1
    cdef void forget(self)
