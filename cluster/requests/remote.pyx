"""Commands that read and then write, when another node runs them: the coordinator of their keys.

They are never repeated: where the connection breaks over one, its client is told that the outcome is unknown.
Only what that node says it has not begun may be run elsewhere.

A node that is given a command while another one leads its commit log relays it there, and the reply back.

A command may rightly take long, so it says nothing about its node. If it does, the node is sent a probe,
which it answers at once. A node that leaves the probe unanswered gets no more commands (Roster.responsive).
"""

from functools import partial

from cluster.bus.results cimport DECLINED, MOVED, NO_QUORUM, SUCCESS, TIMED_OUT
from cluster.bus.transfer cimport transfer_ms
from cluster.bus.wire cimport APPLIED, EXECUTE, NOT_BEGUN, REPLY, STALE, Header, make_frame, zero
from cluster.placement.keys cimport stored_key
from cluster.requests.request cimport Sink
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

from cluster.quorum import outcome
from cluster.versions.hlc import UNAGREED

HOPS_MAX = 3
cdef bytes PROBE_KEY = stored_key(0, b"")


cdef class RelaySink(Sink):
    """Passes the reply to a relayed command back."""

    cdef RemoteCommands remote
    cdef object link
    cdef uint64_t request_id

    cdef int done(self, Request request) except -1:
        if request.result == SUCCESS or request.result == DECLINED:
            return self.remote.executed(self.link, self.request_id, request.value, request.result == SUCCESS,
                                        False)
        return self.remote.executed(self.link, self.request_id, error_line(request.text or outcome.MOVED_ON),
                                    True, request.result == MOVED)


cdef class RemoteCommands(Course):
    """`executor.execute(member, link, request_id, header, key, body)` runs commands of other nodes; `member`
    is the node of the client."""

    def __init__(self, Requests requests):
        self.requests, self.roster = requests, requests.roster
        self.env, self.clock, self.running = requests.env, requests.env.clock, {}

    # -- this node's, run elsewhere -----------------------------------------------------------

    cpdef int choose(self, Plan plan, int level) except -2:
        """Return the member that gets a command of this node's clients, or -1 if no replica is alive."""
        cdef int member = self.roster.preferred(plan, level)
        if member < 0 or self.roster.is_responsive(member):
            return member
        if self.roster.silence.is_due(member, self.env.monotonic_ms):
            self.probe(member)
        return self.roster.responsive(plan, level)

    cdef bint execute(self, int member, bytes key, bytes body, int level, uint32_t timeout_ms,
                      uint8_t flags, Sink sink, uint64_t number, int origin, int hops) except -1:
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
        header.member, header.status = origin, hops
        request.target, request.key, request.hedgeable = member, key, True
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

    cdef int hedge(self, Request request) except -1:
        cdef int member = request.target
        if member < 0:
            return 0
        if not self.roster.silence.since_ms[member]:
            self.probe(member)
        if self.roster.silence.is_due(member, self.env.monotonic_ms):
            self.watch_silence(member)
        return 0

    def watch_silence(self, int member):
        """End the commands at a member that has answered nothing for three quarters of the write time-out,
        so that their clients can go on with the next leader. Those with a longer time-out keep it."""
        cdef uint64_t since_ms = self.roster.silence.since_ms[member]
        cdef uint32_t timeout_ms = self.requests.defaults.write_timeout_ms
        cdef Request request
        if since_ms and self.env.monotonic_ms < since_ms + timeout_ms * 3 // 4:
            self.env.call_later(since_ms + timeout_ms * 3 // 4 - self.env.monotonic_ms + 1,
                                partial(self.watch_silence, member))
        elif since_ms and not self.roster.is_responsive(member):
            for request in self.requests.pending.values():
                if request.course is self and request.target == member and request.timeout_ms <= timeout_ms:
                    self.target_lost(request)

    cdef int probe(self, int member) except -1:
        cdef Header header
        zero(&header)
        header.sent_hlc = self.clock.last
        self.roster.ask(member, make_frame(EXECUTE, &header, PROBE_KEY, len(PROBE_KEY), b"", 0))
        return 0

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
        """One without a body is a probe."""
        if not self.clock.agreed:
            self.executed(link, frame.header.request, f"-{UNAGREED}\r\n".encode(), True, False)
        elif frame.body_bytes == 0:
            self.executed(link, frame.header.request, b"+OK\r\n", True, False)
        elif frame.header.deadline_ms + self.clock.drift_ms_max >= self.clock.now_ms:
            header = {"level": frame.header.level, "timeout_ms": frame.header.timeout_ms,
                      "flags": frame.header.flags, "annotation": frame.header.annotation,
                      "origin": frame.header.member, "hops": frame.header.status}
            self.executor.execute(frame.header.member if frame.header.status else member, link,
                                  frame.header.request, header, frame.key[:frame.key_bytes],
                                  frame.body[:frame.body_bytes])
        return 0

    def relay(self, int member, link, uint64_t request_id, dict header, bytes key, bytes body):
        """Pass a command that `executor.execute` was given on to a member, and its reply back."""
        cdef RelaySink sink = RelaySink.__new__(RelaySink)
        sink.remote, sink.link, sink.request_id = self, link, request_id
        if header["hops"] >= HOPS_MAX or not self.execute(
                member, key, body, header["level"], header["timeout_ms"], header["flags"], sink,
                header["annotation"], header["origin"], header["hops"] + 1):
            self.executed(link, request_id, error_line(outcome.MOVED_ON), False, False)

    cdef int executed(self, link, uint64_t request_id, bytes reply, bint begun, bint moved) except -1:
        """The end of one: not `begun`, so that others may run it, or `moved`, so that another one does."""
        cdef Header header
        zero(&header)
        header.status = STALE if moved else APPLIED if begun else NOT_BEGUN
        header.request, header.sent_hlc = request_id, self.clock.last
        return self.env.answer(link, make_frame(
            REPLY, &header, b"", 0, PyBytes_AS_STRING(reply), PyBytes_GET_SIZE(reply)))


cpdef bytes error_line(text):
    """Return an error as a RESP reply."""
    return b"-" + text.replace("\r", " ").replace("\n", " ").encode(errors="replace") + b"\r\n"
