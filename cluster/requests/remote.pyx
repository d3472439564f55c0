"""Commands that read and then write, when another node runs them: the coordinator of their keys.

They are never repeated: where the connection breaks over one, its client is told that the outcome is unknown.
Only what that node says it has not begun may be run elsewhere.
"""

from cluster.bus.results cimport DECLINED, MOVED, NO_QUORUM, SUCCESS, TIMED_OUT
from cluster.bus.transfer cimport transfer_ms
from cluster.bus.wire cimport APPLIED, EXECUTE, NOT_BEGUN, REPLY, STALE, Header, make_frame, zero
from cluster.requests.request cimport Sink
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

from cluster.quorum import outcome
from cluster.versions.hlc import UNAGREED


cdef class RemoteCommands(Course):
    """`executor.execute(member, link, request_id, header, key, body)` runs commands of other nodes."""

    def __init__(self, Requests requests):
        self.requests, self.roster = requests, requests.roster
        self.env, self.clock, self.running = requests.env, requests.env.clock, {}

    # -- this node's, run elsewhere -----------------------------------------------------------

    cdef bint execute(self, int member, bytes key, bytes body, int level, uint32_t timeout_ms,
                      uint8_t flags, Sink sink, uint64_t number) except -1:
        """False: it has certainly not left. The frame says until when somebody waits: a process that was
        frozen finds frames in its socket whose clients were told long ago that the outcome is unknown, and
        may have written since."""
        cdef Header header
        timeout_ms = max(timeout_ms, transfer_ms(PyBytes_GET_SIZE(body)))
        cdef Request request = self.requests.make(
            self, self.roster.plan_of(PyBytes_AS_STRING(key)), sink, level, timeout_ms)
        zero(&header)
        header.request, header.sent_hlc, header.level = request.id, self.clock.last, level
        header.timeout_ms, header.flags, header.since = timeout_ms, flags, request.plan.since
        header.deadline_ms, header.annotation = self.clock.now_ms + timeout_ms, number
        request.target, request.key = member, key
        if not self.clock.agreed:
            self.requests.finish(request, NO_QUORUM, UNAGREED)
            return True
        if self.env.send(member, make_frame(
                EXECUTE, &header, PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key),
                PyBytes_AS_STRING(body), PyBytes_GET_SIZE(body))):
            return True
        self.requests.forget(request)
        return False

    cdef int receive(self, Request request, int position, const Frame* frame) except -1:
        cdef int status = frame.header.status
        if frame.kind != REPLY:
            return 0
        if status == STALE:
            self.requests.behind.ask(request.target)
            request.tally.fenced, request.target = 1, -1
            return self.requests.outrun(request)
        request.value = frame.body[:frame.body_bytes]
        return self.requests.finish(request, DECLINED if status == NOT_BEGUN else SUCCESS, None)

    cdef int begin_again(self, Request request) except -1:
        """Whoever sent it knows better than this where it goes now."""
        return self.requests.finish(request, MOVED, None)

    cdef int judge(self, Request request) except -1:
        """There is nothing to count."""
        return 0

    cdef int target_lost(self, Request request) except -1:
        return self.requests.finish(request, TIMED_OUT, self.unknown_fate(request))

    cdef str give_up(self, Request request):
        return outcome.outrun(request) if request.tally.fenced else self.unknown_fate(request)

    def unknown_fate(self, Request request):
        return outcome.unknown_fate(self.roster.name_of(request.target))

    # -- those of other nodes, run here -------------------------------------------------------

    cdef int receive_command(self, int member, object link, const Frame* frame) except -1:
        """One without a body asks whether any of its partition runs here."""
        if not self.clock.agreed:
            self.executed(link, frame.header.request, f"-{UNAGREED}\r\n".encode(), True, False)
        elif frame.body_bytes == 0:
            idle = self.roster.plan_of(frame.key).partition not in self.running
            self.executed(link, frame.header.request, b"+OK\r\n" if idle else b"-BUSY commands run\r\n", idle,
                          False)
        elif frame.header.deadline_ms + self.clock.drift_ms_max >= self.clock.now_ms:
            header = {"level": frame.header.level, "timeout_ms": frame.header.timeout_ms,
                      "flags": frame.header.flags, "annotation": frame.header.annotation}
            self.executor.execute(member, link, frame.header.request, header,
                                  frame.key[:frame.key_bytes], frame.body[:frame.body_bytes])
        return 0

    cdef int executed(self, link, uint64_t request_id, bytes reply, bint begun, bint moved) except -1:
        """The end of one: not `begun`, so that others may run it, or `moved`, so that another one does."""
        cdef Header header
        zero(&header)
        header.status = STALE if moved else APPLIED if begun else NOT_BEGUN
        header.request, header.sent_hlc = request_id, self.clock.last
        return self.env.answer(link, make_frame(
            REPLY, &header, b"", 0, PyBytes_AS_STRING(reply), PyBytes_GET_SIZE(reply)))
