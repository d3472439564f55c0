"""The line of replies of one connection: each leaves when all before it have left.

A command whose answer has to come from somewhere (a disk, other nodes) leaves a Reply in the line, and the
next one may run. What is answered at once meanwhile is written behind the last that is owed:

    out  <-  owed, answered behind it  <-  owed  <-  owed, answered behind it  <-  next reply

Which commands may run while others are owed is not decided here (connection.pyx, pipeline.pyx).
"""

cimport cython

# What Router.start says of a command. They stand here so that a node without others need not load that.
LOCAL, HERE, STARTED, WAIT = object(), object(), object(), object()
NEEDS_WORDS = object()     # only Dispatcher.start says that


@cython.no_gc              # the line lets go of its replies when they are written or forgotten
cdef class Reply(Sink):
    """One reply that is still to come."""

    cdef int write(self, ReplyBuffer out) except -1:
        """Write it, once it is done with."""
        raise NotImplementedError


cdef class ReplyQueue:
    def __init__(self):
        self.out = ReplyBuffer()

    cdef int add(self, Reply reply) except -1:
        """A buffer behind the one before that has stayed empty (most do) goes on to this one."""
        cdef Reply last = self.last
        if last is None:
            self.first = reply
        else:
            last.later, reply.earlier = reply, <void*>last
            if last.after is not None and last.after.size == 0:
                reply.after, last.after = last.after, None
        self.last = reply
        self.count += 1
        return 0

    cdef int insert(self, Reply reply, Reply later) except -1:
        """Put a reply before another one, unless the queue has forgotten that."""
        if later is self.first:
            self.first = reply
        elif later.earlier != NULL:
            (<Reply>later.earlier).later = reply
        else:
            return 0
        reply.earlier, reply.later, later.earlier = later.earlier, later, <void*>reply
        self.count += 1
        return 0

    cdef bint head_is_done(self) noexcept:
        return self.first is not None and self.first.done_with

    cdef Reply pop(self):
        """The first one, which there has to be."""
        cdef Reply reply = self.first
        self.first, reply.later = reply.later, None
        if self.first is None:
            self.last = None
        else:
            self.first.earlier = NULL
        self.count -= 1
        return reply

    def of_kind(self, kind):
        """Those of this class, in order."""
        cdef Reply reply = self.first
        found = []
        while reply is not None:
            if isinstance(reply, kind):
                found.append(reply)
            reply = reply.later
        return found

    cdef ReplyBuffer end(self):
        """Where the next reply is written."""
        cdef Reply last = self.last
        if last is None:
            return self.out
        if last.after is None:
            last.after = ReplyBuffer()
            last.after.resp3 = self.out.resp3
        return last.after

    cdef int drain(self) except -1:
        """Let those leave that are done and have nothing before them."""
        cdef Reply reply
        self.woken = False
        while self.head_is_done():
            reply = self.pop()
            reply.write(self.out)
            if self.cut:
                self.forget()
                return 0
            if reply.after is not None:
                self.out.raw(reply.after.start, reply.after.size)
        return 0

    cdef void forget(self):
        """The connection is gone: nobody waits for them."""
        while self.first is not None:
            self.pop()
