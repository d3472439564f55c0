"""Plain writes that go on in the commit log, where they take effect exactly once whichever node fails.

    missed      a logged command has overtaken the write without seeing it. Only the leader can stamp it past
                a key that is written all the time
    pinned      a transaction across slots needs its key unchanged for a moment. It counts as missed
    in doubt    its coordinator is lost, and the key has something newer (takeover.pyx). Only the log can tell
                whether a command has built on the write before that (atomic/seen_writes.pyx)
    superseded  some replicas have stored the write, and too many have something newer. It is in doubt, too:
                with a new stamp it would undo a command that has seen it

The client's next writes of the key wait until it has ended.
"""

from functools import partial

from cluster.bus.results cimport NO_QUORUM, OPEN, SUCCESS, TIMED_OUT
from cluster.bus.waits cimport end_wait
from cluster.bus.wire cimport Frame
from cluster.requests.charging cimport charge_silence
from cluster.requests.write cimport IN_LOG, UNSENT, is_stamped_elsewhere

from cluster.quorum.failure import as_failure, of_stored_write


cdef class LoggedWrites(Course):
    """`log` has `accepts(request)`, `may_have_seen(request)` and `write(request, yields_above, is_in_doubt,
    then)`, which calls `then(Failure or None)` once. It is None at a node that runs no commands.

    `followers` maps the number of each request in the log to [(Sink, start), ...]."""

    def __init__(self, Requests requests):
        self.requests, self.followers = requests, {}

    cdef bint accepts(self, Write request) except -1:
        """Precondition: the request is one blind write."""
        return (self.log is not None and not is_stamped_elsewhere(request) and not request.avoids_log
                and self.log.accepts(request))

    cdef bint decides(self, Write request) except -1:
        """Return whether a superseded write goes on in the log, instead of being stamped again. One that has
        begun again, at other replicas or at this node, may have been stored before."""
        return request.exposure != UNSENT and self.accepts(request) and self.log.may_have_seen(request)

    cdef int take(self, Write request, uint64_t yields_above, bint is_in_doubt, go_on) except -1:
        """Hand a write to the log, where its Deadline alone ends it. Any blind write with a stamp above
        `yields_above` has come after it began, and may stand in its place. If the log refuses it in time,
        `go_on(request)` is called."""
        if request.result != OPEN or request.avoids_log or request.id in self.followers:
            self.requests.env.halt("a plain write enters the commit log " + (
                "again" if request.result == OPEN else "after it has ended"))
        charge_silence(self.requests.roster, request)
        self.requests.abandon_stamp(request)
        request.tally.begin()
        request.enter(IN_LOG, self.requests.env)
        request.course, request.target = self, -1
        request.queue.remove(request)
        self.followers[request.id] = []
        self.log.write(request, yields_above, is_in_doubt, partial(self.has_ended, request, go_on))
        return 0

    cdef bint holds_back(self, Sink sink, start) except -1:
        """Return whether a write follows one that is in the log. `start()` is then called later."""
        cdef list followers = self.followers.get(sink.follows_id)
        if followers is None:
            return False
        sink.write_id = sink.follows_id
        followers.append((sink, start))
        return True

    def has_ended(self, Write request, go_on, error):
        cdef uint64_t now_ms = self.requests.env.monotonic_ms, last_id = request.id
        cdef list followers = self.followers.pop(request.id)
        cdef Sink sink
        end_wait(&request.deadline.waits, self.requests.env)
        if error is None:
            self.requests.finish(request, SUCCESS, None)
        elif as_failure(error).definite and now_ms < request.expires_ms and request.result == OPEN:
            request.avoids_log = True
            self.requests.await_timeout(request)
            go_on(request)
        else:
            failure = of_stored_write(as_failure(error))
            self.requests.finish(request, TIMED_OUT if failure.code == "TIMEOUT" else NO_QUORUM, failure)
        for sink, start in followers:
            sink.follows_id = last_id
            start()
            last_id = sink.write_id

    cdef int receive(self, Request request, int position, const Frame* frame) except -1:
        """Answers to its earlier rounds count no more."""
        return 0

    cdef int judge(self, Request request) except -1:
        return 0

    cdef int begin_again(self, Request request) except -1:
        """Its job follows the key to other replicas by itself."""
        return 0
