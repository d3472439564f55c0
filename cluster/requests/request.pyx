"""A request under way at its coordinator, and the queues in which requests wait for their time-out.

A Sink is told once how a request ended (`result`, `text`). A request may outlive that moment: a write that
has its W answers still waits for the others, to know who missed it.

Each kind of request has a type with a named state: Read (reads.pyx), Write (write.pyx), Sweep (sweeps.pyx)
and ForwardedJob (remote.pyx). Its Course says how it goes on, and knows its type.
"""

cimport cython
from cluster.bus.results cimport OVERTAKEN, SUCCESS


cdef class Sink:
    """Whoever waits for a request: a client's place in the line of replies, another node, a command."""

    cdef int done(self, Request request) except -1:
        self.finished(request)
        return 0

    def finished(self, request):
        """The same for sinks written in Python."""
        raise NotImplementedError

    cdef int consulted(self, const char* value, Py_ssize_t size) except -1:
        """Of a read that another node was asked for (consulting.pyx): what GET shows, NULL if there is no
        string; then the size is OTHER_TYPE if there is something else."""
        self.took(None if value == NULL else value[:size])
        return 0

    cdef int not_consulted(self) except -1:
        """That node did not answer: read it otherwise."""
        self.read()
        return 0


cdef class Course:
    """What happens to a request of this kind next. All of it is called by Requests (pending.pyx)."""

    cdef int receive(self, Request request, int position, const Frame* frame) except -1:
        """An answer of the replica at this position, or of `target` (then the position is -1)."""
        raise NotImplementedError

    cdef int receive_outside(self, Request request, int member, const Frame* frame) except -1:
        """Take an answer of a member that is not in the request's plan. Only a sweep asks such members."""
        return 0

    cdef int outsider_lost(self, Request request, int member) except -1:
        """A member that is not in the request's plan will not answer."""
        return 0

    cdef int judge(self, Request request) except -1:
        """Its tally has changed: end it, ask others, or wait."""
        raise NotImplementedError

    cdef int begin_again(self, Request request) except -1:
        """The replicas of its key have become other ones. Raises levels.BadLevel."""
        raise NotImplementedError

    cdef int hedge(self, Request request) except -1:
        """It takes unusually long."""
        return 0

    cdef uint32_t send_short(self, Request request, uint32_t positions) except? 0:
        """Send a write to those of these replicas that do not need all its bytes, and return the others."""
        return positions

    cdef int target_lost(self, Request request) except -1:
        """The member that was to do it will not answer."""
        return 0

    cdef object give_up(self, Request request):
        """Its time is over: the error for its client, or None if that can be told something better."""
        raise NotImplementedError

    cdef int ended(self, Request request) except -1:
        """Nothing more is expected of anybody."""
        return 0


@cython.no_gc              # no cycle outlives a request: its sink is let go when it is told
cdef class Request:
    @property
    def client_level(self):
        """The level that its client has chosen, which errors name."""
        return self.level

    @property
    def succeeded(self):
        return self.result == SUCCESS

    @property
    def was_overtaken(self):
        return self.result == OVERTAKEN

    cdef bint is_blocked(self) noexcept:
        """Return whether this node's own replica has yet to do its part."""
        return False

    cdef int unblock(self, Environment env) except -1:
        """Stop waiting for this node's own store."""
        return 0

    cdef Py_ssize_t value_bytes(self) except -1:
        """Return the length of the values that it writes, or has read so far."""
        return 0

    def __repr__(self):
        return f"<{type(self).__name__} {self.id} {type(self.course).__name__} result {self.result}>"


cdef class Queue:
    """Requests with the same time-out, oldest first. A request is in one queue at most."""

    cdef int append(self, Request request) except -1:
        request.queue, request.earlier, request.later = self, self.last, None
        if self.last is None:
            self.first = request
        else:
            self.last.later = request
        self.last = request
        if self.young is None:
            self.young = request
        return 0

    cdef int remove(self, Request request) except -1:
        if request.queue is not self:
            return 0
        if request is self.young:
            self.young = request.later
        if request.earlier is None:
            self.first = request.later
        else:
            request.earlier.later = request.later
        if request.later is None:
            self.last = request.earlier
        else:
            request.later.earlier = request.earlier
        request.queue = request.earlier = request.later = None
        return 0
