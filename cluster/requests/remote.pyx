"""Commands that read and then write, when another node runs them: the coordinator of their keys.

Only what that node says it has not begun may be run elsewhere. For a command with a ticket, the next leader
can find out whether it has run (atomic/receipts.pyx), so it ends here as soon as its node is unresponsive.

    SENT      it has left. It is WATCHED once it takes long, and OUTRUN if its node has a newer plan
    WATCHED   its node is probed. It may still become OUTRUN
    OUTRUN    nothing was done. It is routed again when this node has that plan, too

A node that is given a command while another one leads its commit log relays it there, and the reply back.
One that has waited long at a distance is declined instead, so that its sender begins a new attempt.

A command may rightly take long, so it says nothing about its node. If it does, the node is sent a probe,
which it answers at once. A node that leaves the probe unanswered gets no more commands (Roster.responsive),
unless it signals that it is busy. Each such signal begins the time-outs of its commands again.

A client that is told "unknown" goes on, perhaps at another leader, and the abandoned command must not follow
what it does there. So each command has a *cut-off*: its sender does not give up before, and its receiver
proposes nothing afterwards. The receiver reads that time by the sender's clock (members/timekeeper.pyx).
"""

cimport cython
from cluster.bus.headers cimport ReplyHeader, clear_header, take_header
from cluster.bus.results cimport DECLINED, FAILED, MOVED, NO_QUORUM, OPEN, SUCCESS, TIMED_OUT
from cluster.bus.transfer cimport transfer_ms
from cluster.bus.waits cimport ending_waits
from cluster.bus.wire cimport (
    APPLIED, DEFINITE, EXECUTE, IS_FAILURE, NOT_BEGUN, PLAIN, REPEATED, REPLY, STALE, WORKING, Header,
    make_frame, zero,
)
from cluster.placement.keys cimport stored_key
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

from cluster.branches import reached
from cluster.bus.deadline import is_brief_work
from cluster.bus.wire import REPLY_BYTES_MAX
from cluster.quorum import outcome
from cluster.quorum.failure import Cause, Failure, as_failure
from cluster.timing import timers

HOPS_MAX = 3
LANES_MAX = 1 << LANE_BITS
WATCH_MS = 20                  # between two looks at the commands that take long
PROBE_MS = 100
# The receipt of a plain write has its stamp in place of a session (atomic/seen_writes.pyx). No stamp has this
# bit, so the two cannot meet, although two nodes may give out the same timestamp.
cdef uint64_t NO_STAMP = 1 << 63
cdef bytes PROBE_KEY = stored_key(0, b"")
cdef bytes PROGRESS = b"+OK\r\n", BRIEF = b"+BRIEF\r\n", QUEUED = b"+QUEUED\r\n"   # bodies of a WORKING reply


@cython.no_gc
cdef class ForwardedJob(Request):
    """A time-out while it is SENT or WATCHED leaves its outcome unknown, until its sender has asked for its
    receipt. While it is OUTRUN, nothing was done."""


cdef class IncomingCommand(Sink):
    """A command that another node has sent. Exactly one of `answer`, `decline`, `tell_moved` and `relay` ends
    it. `origin` is the node of its client, and `number` is for the executor."""

    cpdef bint is_wanted(self) except -1:
        """Return whether the sender still waits. It gives up when the time is over, or the link breaks."""
        return (self.remote.env.steady_ms() <= self.due_ms or is_excused(self)) and (
            self.remote.env.stands(self.link))

    cdef bint may_write(self) except -1:
        """Return whether the sender cannot have given up yet. The time of the turn is enough: if the process
        has stood still since, and another leader has served the client, its entry is refused."""
        return (self.remote.env.monotonic_ms <= self.cut_off_ms or is_excused(self)) and (
            self.remote.env.stands(self.link))

    cpdef int prolong(self) except -1:
        """Begin the time-out again, here and at the sender, once a quarter of it is over."""
        return tell_progress(self, PROGRESS)

    def prolong_attempt(self):
        """Do the same for brief work, which does not renew the sender's Deadline. The sender cannot judge
        that alone, since it does not know for how long the command has waited before."""
        tell_progress(self, BRIEF)

    def keep_sender_waiting(self):
        """Tell the sender that it is in a long queue that moves. The cut-off stays, since the sender may not
        hear of it."""
        tell_working(self, QUEUED)

    cpdef int answer(self, bytes reply, error) except -1:
        """Send the encoded reply, or the error if there is one."""
        if error is None and len(reply) > REPLY_BYTES_MAX:
            error = (f"ERR on a cluster the reply of one command, or of a transaction, has at most "
                     f"{REPLY_BYTES_MAX >> 20} MB; what it writes was done")
        return self.remote.reply(self.link, self.request_id, APPLIED, reply, error)

    cpdef int decline(self, error) except -1:
        """Say that nothing was done, and that another replica may do better."""
        return self.remote.reply(self.link, self.request_id, NOT_BEGUN, None, error)

    cpdef int tell_moved(self) except -1:
        """Say that nothing was done, because the key has other replicas now."""
        return self.remote.reply(self.link, self.request_id, STALE, None, outcome.MOVED_ON)

    cpdef int relay(self, int member) except -1:
        """Pass the command on to a member, and its reply back."""
        cdef uint64_t now_ms = self.remote.env.monotonic_ms
        if now_ms >= self.cut_off_ms or not self.is_wanted():
            return self.decline(outcome.GIVEN_UP)
        if is_better_sent_anew(self):
            reached("a command has waited too long for a relay")
            return self.decline(outcome.GIVEN_UP)
        if self.hops >= HOPS_MAX or not self.remote.execute(
                member, self.key, self.body, self.level, self.cut_off_ms - now_ms, self.flags, self,
                self.number, self.origin, self.hops + 1, self.ticket):
            self.decline(outcome.MOVED_ON)
        return 0

    cdef int done(self, Request any_request) except -1:
        cdef ForwardedJob request = <ForwardedJob>any_request
        if request.result == MOVED:
            return self.tell_moved()
        if request.result == DECLINED:
            return self.decline(request.text)
        return self.answer(request.reply, request.text)


cdef bint is_better_sent_anew(IncomingCommand command) except -1:
    """Return whether a command has waited too long here for a relay, which has only the time that is left.

    At a distance, the next leader may need most of a time-out for its election and its first entries. If the
    relay gives up meanwhile, the sender has to ask for the receipt, and its Deadline ends. A repeated command
    may get no further attempt, so it is relayed all the same."""
    if not command.remote.roster.farthest_ms or command.flags & REPEATED:
        return False
    return command.remote.env.steady_ms() + command.timeout_ms * 2 // 3 > command.due_ms


cdef int tell_progress(IncomingCommand command, bytes body) except -1:
    if tell_working(command, body):
        command.cut_off_ms = command.remote.env.monotonic_ms + command.remote.patience_ms(command.timeout_ms)
    return 0


cdef bint tell_working(IncomingCommand command, bytes body) except -1:
    """Send a WORKING reply if a quarter of the time-out is over, and return whether one was sent."""
    cdef uint64_t due_ms = command.remote.env.steady_ms() + command.timeout_ms
    if due_ms < command.due_ms + command.timeout_ms // 4 or not command.may_write():
        return False
    command.due_ms = due_ms
    command.remote.reply(command.link, command.request_id, WORKING, body, None)
    return True


cdef bint is_excused(IncomingCommand command) except -1:
    """Return whether the sender still waits because this node has signalled that it was busy."""
    cdef Roster roster = command.remote.roster
    return not roster.defaults.is_short(command.timeout_ms) and roster.silence.was_busy_within(
        roster.me, command.remote.patience_ms(command.timeout_ms) // 2, roster.env.monotonic_ms)


cdef class RemoteCommands(Course):
    """`executor.execute(IncomingCommand)` runs the commands of other nodes."""

    def __init__(self, Requests requests):
        self.requests, self.roster = requests, requests.roster
        self.env, self.clock = requests.env, requests.env.clock
        self.free_lanes, self.watched = [], set()

    # -- this node's, run elsewhere -----------------------------------------------------------

    cpdef int choose(self, Plan plan, int level) except -2:
        """Return the member that gets a command of this node's clients, or -1 if no replica is alive."""
        cdef int member = self.roster.preferred(plan, level)
        if member < 0 or self.roster.is_responsive(member):
            return member
        if self.roster.silence.is_due(member, self.env.monotonic_ms):
            self.probe(member)
        return self.roster.responsive(plan, level)

    cdef Ticket take_ticket(self) except *:
        """Return a ticket on a lane that no other command uses until `return_ticket`. Its session is 0 if all
        lanes are in use, or the time is not known yet."""
        if not self.clock.agreed or self.lanes - len(self.free_lanes) >= <int>LANES_MAX:
            return Ticket(0, 0)
        if not self.free_lanes:
            self.free_lanes.append(self.lanes)
            self.lanes += 1
        self.session = self.session or self.clock.tick() | NO_STAMP
        self.sequence += 1
        return Ticket(self.session, self.sequence << LANE_BITS | <uint64_t>self.free_lanes.pop())

    cdef int return_ticket(self, Ticket ticket) except -1:
        if ticket.session:
            self.free_lanes.append(ticket.number & (1 << LANE_BITS) - 1)
        return 0

    cdef bint execute(self, int member, bytes key, bytes body, int level, uint32_t timeout_ms,
                      uint8_t flags, Sink sink, uint64_t number, int origin, int hops,
                      Ticket ticket) except -1:
        """False: it has certainly not left."""
        cdef JobHeader header
        cdef uint64_t now_ms = self.env.monotonic_ms, since_ms = self.roster.silence.since_ms[member]
        if hops == 0:                      # a relay has only the time that is left
            timeout_ms = max(timeout_ms, transfer_ms(PyBytes_GET_SIZE(body)))
        if sink.deadline is not None:      # its sender must not give up before the cut-off
            sink.deadline.timeout_ms = max(sink.deadline.timeout_ms, timeout_ms)
            if self.roster.farthest_ms and hops == 0 and timeout_ms >= self.roster.defaults.write_timeout_ms:
                timeout_ms = self.distant_timeout_ms(key, level, timeout_ms, sink.deadline)
        if hops == 0 and self.env.timers.slowest_ms and timeout_ms >= self.roster.defaults.write_timeout_ms:
            timeout_ms += self.env.timers.among(timers.SYNCS, self.roster.plan_of(key).replicas)
        cdef ForwardedJob request = ForwardedJob.__new__(ForwardedJob)
        self.requests.add(request, self, self.roster.plan_of(PyBytes_AS_STRING(key)), sink, level, timeout_ms)
        request.cut_off_ms = now_ms + self.patience_ms(timeout_ms)
        if since_ms and not ticket.session and self.is_ended_by_silence(timeout_ms) and (
                self.roster.is_responsive(member) and not self.roster.is_busy(member)):
            request.cut_off_ms = min(request.cut_off_ms, max(now_ms, since_ms + self.silence_ms_max()))
        clear_header(&header)
        header.request, header.sent_hlc, header.level = request.id, self.clock.last, level
        header.timeout_ms, header.flags, header.since = timeout_ms, flags, request.plan.since
        header.cut_off_ms, header.pop_number = self.clock.now_ms + request.cut_off_ms - now_ms, number
        header.origin, header.hops = origin, hops
        header.ticket_session, header.ticket_number = ticket.session, ticket.number
        request.target, request.key, request.hedgeable = member, key, True
        request.has_ticket, request.flags = ticket.session != 0, flags
        request.transfer_ms = transfer_ms(PyBytes_GET_SIZE(body))
        if not self.clock.agreed:
            self.requests.finish(request, NO_QUORUM, outcome.NO_AGREED_TIME)
            return True
        if self.env.send(member, make_frame(
                EXECUTE, <Header*>&header, PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key),
                PyBytes_AS_STRING(body), PyBytes_GET_SIZE(body))):
            return True
        self.requests.forget(request)
        return False

    def distant_timeout_ms(self, bytes key, int level, timeout_ms, deadline):
        """Return a time-out with room for the round trips of a command on a cold partition. It is at most
        doubled, and stays within the command's Deadline."""
        needed_ms = timers.JOB.at(self.roster.distance_at(self.roster.plan_of(key), level))
        return max(timeout_ms, min(needed_ms, 2 * timeout_ms, deadline.remaining_ms(self.roster)))

    cdef int receive(self, Request any_request, int position, const Frame* frame) except -1:
        cdef ForwardedJob request = <ForwardedJob>any_request
        cdef int status = frame.header.status
        if frame.kind != REPLY:
            return 0
        if status == WORKING:
            body = frame.body[:frame.body_bytes]
            if body == QUEUED:
                self.keep_waiting(request)
            elif body == BRIEF or is_brief_work(
                    self.roster, self.env.monotonic_ms - request.began_ms, request.timeout_ms):
                self.prolong_attempt(request)
            else:
                self.prolong(request)
            return 0
        if status == STALE:
            self.requests.behind.ask(request.target)
            request.state, request.tally.fenced, request.target = OUTRUN, 1, -1
            return self.requests.outrun(request)
        if frame.header.flags & IS_FAILURE or status == NOT_BEGUN:
            return self.requests.finish(
                request, DECLINED if status == NOT_BEGUN else FAILED, failure_in(frame))
        request.reply = frame.body[:frame.body_bytes]
        return self.requests.finish(request, SUCCESS, None)

    def prolong(self, ForwardedJob request):
        """Begin the Deadline and the time-out of a command again, also at the node that it is relayed for."""
        request.deadline.renew(self.roster)
        self.begin_timeout_again(request)
        if isinstance(request.sink, IncomingCommand):
            request.sink.prolong()

    def prolong_attempt(self, ForwardedJob request):
        """Do the same for its time-out alone."""
        self.begin_timeout_again(request)
        if isinstance(request.sink, IncomingCommand):
            request.sink.prolong_attempt()

    def begin_timeout_again(self, ForwardedJob request):
        """The Deadline must not shorten it, since the receiver has moved the cut-off."""
        self.requests.await_expiry(request, request.timeout_ms)
        request.cut_off_ms = self.env.monotonic_ms + self.patience_ms(request.timeout_ms)

    def keep_waiting(self, ForwardedJob request):
        """Renew the Deadline of a command in a long queue. Its cut-off stays, so the number of its attempts
        limits the wait."""
        request.deadline.renew(self.roster)
        self.requests.await_timeout(request)
        if isinstance(request.sink, IncomingCommand):
            request.sink.keep_sender_waiting()

    cdef int hedge(self, Request any_request) except -1:
        cdef ForwardedJob request = <ForwardedJob>any_request
        if request.state == OUTRUN:
            return 0
        request.state = WATCHED
        if not self.watched:
            self.env.call_later(WATCH_MS, self.watch)
        self.watched.add(request.id)
        return 0 if self.roster.silence.since_ms[request.target] else self.probe(request.target)

    cdef uint32_t silence_ms_max(self) noexcept:
        return self.requests.defaults.write_timeout_ms * 3 // 4

    cdef bint is_ended_by_silence(self, uint32_t timeout_ms) noexcept:
        """A command with a longer time-out than the configured one keeps it."""
        return timeout_ms <= self.requests.defaults.write_timeout_ms

    cdef uint32_t patience_ms(self, uint32_t timeout_ms) noexcept:
        """Return the time from the start of a time-out to the cut-off."""
        return min(timeout_ms, self.silence_ms_max()) if self.is_ended_by_silence(timeout_ms) else timeout_ms

    def watch(self):
        """Look at each command that takes long, for as long as there are any."""
        cdef ForwardedJob request
        numbers = sorted(self.watched)
        for number in numbers:
            request = self.requests.find(number)
            if request is not None and request.result == OPEN and request.state == WATCHED:
                self.look_at(request)
            else:
                self.watched.remove(number)
        if self.watched:
            self.env.call_later(WATCH_MS, self.watch)

    def look_at(self, ForwardedJob request):
        """End a command whose node has stopped answering, so that its client can go on with the next leader.
        Without a ticket that takes three quarters of the write time-out, and the command's cut-off."""
        cdef int member = request.target
        cdef uint64_t now_ms = self.env.monotonic_ms, since_ms = self.roster.silence.since_ms[member]
        cdef bint has_ticket = request.has_ticket, is_over
        if since_ms == 0:
            if now_ms >= self.roster.silence.tried_ms[member] + PROBE_MS:
                self.roster.silence.tried_ms[member] = now_ms
                self.probe(member)
            return
        if now_ms < request.began_ms + request.transfer_ms:    # a long one holds up the probe behind it
            is_over = False
        elif self.roster.is_responsive(member):
            is_over = has_ticket and request.flags & PLAIN and (
                now_ms >= since_ms + self.roster.patience_ms(member)
                and not self.roster.is_busy_with(member, request.plan.partition))
        else:
            is_over = has_ticket or (self.is_ended_by_silence(request.timeout_ms) and now_ms > max(
                request.cut_off_ms, since_ms + self.silence_ms_max()))
        if is_over:
            self.requests.finish(request, TIMED_OUT, outcome.unanswered(
                self.roster.name_of(member), request.timeout_ms if has_ticket else self.silence_ms_max()))
        elif self.roster.is_busy(member) and not self.roster.defaults.is_short(request.timeout_ms):
            self.prolong(request)

    def withdrawn(self, int member, uint64_t after_id, uint64_t through_id, error):
        """End the commands in a range of requests, which a busy member has promised never to begin. Plain
        ones, and those of other partitions than its long command's, may run elsewhere."""
        cdef Request request
        for request in self.requests.pending.values():
            if request.course is self and request.target == member and after_id < request.id <= through_id:
                is_needed = self.roster.is_busy_with(member, request.plan.partition)
                self.requests.finish(
                    request, FAILED if is_needed and not request.flags & PLAIN else DECLINED, error)

    def suspect(self, int member, uint64_t silent_ms):
        """Count a member as silent for so long already, on other evidence, until it answers a probe. The
        first command after a freeze then need not wait to find that out."""
        self.probe(member)
        cdef uint64_t since_ms = self.roster.silence.since_ms[member], now_ms = self.env.monotonic_ms
        if since_ms and now_ms > silent_ms:
            self.roster.silence.since_ms[member] = min(since_ms, now_ms - silent_ms)

    def member_back(self, int member):
        """Ask a distant member again whose answer may have been lost with a connection. It would stay silent
        until the next command, which would go to its successor and cause an election of many round trips."""
        if self.roster.silence.since_ms[member] and self.roster.silence.distance_ms[member]:
            self.probe(member)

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
        return self.requests.finish(request, TIMED_OUT,
                                    outcome.unknown_fate(self.roster.name_of(request.target)))

    cdef object give_up(self, Request any_request):
        cdef ForwardedJob request = <ForwardedJob>any_request
        return outcome.outrun(request) if request.state == OUTRUN else outcome.unanswered(
            self.roster.name_of(request.target), request.timeout_ms)

    # -- those of other nodes, run here -------------------------------------------------------

    cdef int receive_command(self, int member, object link, const Frame* frame) except -1:
        """One without a body is a probe."""
        cdef IncomingCommand command
        cdef JobHeader header
        take_header(&header, frame)
        if not self.clock.agreed:
            return self.reply(link, header.request, NOT_BEGUN, None, outcome.NO_AGREED_TIME)
        if frame.body_bytes == 0:
            return self.reply(link, header.request, APPLIED, b"+OK\r\n", None)
        if header.cut_off_ms + self.clock.drift_ms_max < self.clock.now_ms:
            return self.reply(link, header.request, NOT_BEGUN, None, outcome.GIVEN_UP)
        command = IncomingCommand.__new__(IncomingCommand)
        command.remote, command.link, command.request_id = self, link, header.request
        command.key, command.body = frame.key[:frame.key_bytes], frame.body[:frame.body_bytes]
        command.level, command.timeout_ms = header.level, header.timeout_ms
        command.flags, command.number = header.flags, header.pop_number
        command.ticket = Ticket(header.ticket_session, header.ticket_number)
        command.hops, command.origin, command.sender = header.hops, member, member
        if command.hops:
            command.origin = header.origin
        command.due_ms = self.env.steady_ms() + command.timeout_ms
        command.cut_off_ms = self.cut_off_of(member, &header)
        self.roster.last_origin = member
        self.executor.execute(command)
        return 0

    cdef uint64_t cut_off_of(self, int member, const JobHeader* header) except? 0:
        """Return the cut-off of a member's command on this node's monotonic clock, or 0 if it is over."""
        cdef uint64_t now_ms = self.env.monotonic_ms, their_ms = self.clock.now_ms
        if self.timekeeper is not None:
            their_ms += self.timekeeper.ahead_ms(member, their_ms, now_ms)
        if header.cut_off_ms < their_ms:
            return 0
        return now_ms + min(header.cut_off_ms - their_ms, header.timeout_ms)

    cdef int reply(self, link, uint64_t request_id, uint8_t status, bytes reply, error) except -1:
        """Send a REPLY frame."""
        cdef ReplyHeader header
        clear_header(&header)
        header.request, header.sent_hlc, header.status = request_id, self.clock.last, status
        if ending_waits() != NULL:
            header.longest_wait = ending_waits().longest[0]
        if error is not None:
            failure = as_failure(error)
            header.flags = IS_FAILURE | (DEFINITE if failure.definite else 0)
            header.cause = failure.cause
            line = failure.replace("\r", " ").replace("\n", " ")
            reply = b"-%b\r\n" % line.encode(errors="surrogateescape")
        return self.env.answer(link, make_frame(
            REPLY, <Header*>&header, b"", 0, PyBytes_AS_STRING(reply), PyBytes_GET_SIZE(reply)))


cdef object failure_in(const Frame* frame):
    """Return the Failure that a REPLY frame carries."""
    cdef ReplyHeader header
    take_header(&header, frame)
    text = frame.body[:frame.body_bytes].decode(errors="surrogateescape")
    text = text.removeprefix("-").partition("\r")[0]
    cause = Cause(header.cause) if header.cause < len(Cause) else Cause.OTHER
    return Failure(text.partition("\n")[0], header.flags & DEFINITE != 0, cause, True)
