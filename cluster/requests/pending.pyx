"""The requests under way: their numbers, their time-outs, who is too slow for them, whose member is lost.

What a request does next is up to its Course (request.pyx); here it is told when. Written as callbacks around
small values: a Tally counts, a frame or a timer moves a request on, its Sink is told once. Nothing waits,
nothing owns a thread.
"""

from collections import deque
from functools import partial
from heapq import heappop, heappush

from cluster.bus.deadline cimport Waits, new_deadline
from cluster.bus.results cimport FAILED, NO_QUORUM, OPEN, SUCCESS, TIMED_OUT
from cluster.bus.transfer cimport transfer_ms
from cluster.bus.waits cimport end_wait, swap_ending
from cluster.bus.wire cimport CONSULTED, HINTED, OUTCOME, REPLY, STALE
from cluster.placement.keys cimport WHOLE
from cluster.quorum.plan cimport EVERYONE
from cluster.quorum.tally cimport Tally
from cluster.requests.charging cimport charge_answer, charge_member, charge_silence
from cluster.requests.request cimport database_in
from cluster.requests.write cimport LOGGED_STAMP, PERHAPS_STORED, TURNED_DOWN, UNSENT, Exposure, Write
from cluster.settling.own_stamps cimport DOUBTFUL, SUCCEEDED
from cluster.storage.store cimport prefetch_line
from cpython.bytes cimport PyBytes_AS_STRING
from cpython.list cimport PyList_GET_ITEM

from cluster.quorum import levels, outcome
from cluster.quorum.failure import as_failure, of_stored_write
from cluster.timing import timers

LATE_AT_ONCE = 100
LOOK_AGAIN_MS = 5
SYNCS_LOOK_MS = 100
VERDICT_SHARE_MS_MAX = 70      # of a quarter of the time-out, see `awaits_verdict`

cdef double HEDGE_MS_MIN = timers.HEDGE.near_ms
cdef double HEDGE_MS_MAX = 1000.0

cdef enum:
    REQUEST_BITS = 33          # of a request's number; above them the generation of the process
    GENERATIONS = 0x7FFFFFFF
    RECENT = 8192              # requests that are found without a hash


cdef class Requests:
    """One for the life of a process, whatever becomes of the cluster: requests are numbered through, so that
    an answer that comes late can never be one to another question."""

    def __init__(self, Environment env, Roster roster, Defaults defaults, behind):
        self.env, self.roster, self.defaults, self.behind = env, roster, defaults, behind
        self.recent, self.displaced, self.queues = [None] * RECENT, {}, {}
        self.slow, self.distant, self.late = deque(), [], deque()
        self.usual_ms, self.stamps = HEDGE_MS_MIN, OwnStamps(env)

    def number_from(self, uint64_t actor):
        """Higher than in any process that this node has been."""
        self.next_id = (actor >> 1 & GENERATIONS) << REQUEST_BITS

    @property
    def pending(self):
        """{number: Request} of all that are under way, the oldest first; made for whoever asks."""
        cdef Queue queue
        cdef Request request
        found = []
        for queue in self.queues.values():
            request = queue.first
            while request is not None:
                found.append((request.id, request))
                request = request.later
        return dict(sorted(found))

    def oldest_write(self):
        """The least number of a write that is under way; without any, that of the next request."""
        cdef Queue queue
        cdef Request request
        cdef uint64_t oldest = self.next_id + 1
        for queue in self.queues.values():
            request = queue.first
            while request is not None:
                if type(request) is Write and request.plan.partition >= 0:     # no hint
                    oldest = min(oldest, request.id)
                request = request.later
        return oldest

    def is_unconfirmed(self, int member, uint64_t last_id):
        """Return whether a write up to this number has had its answer, but a replica may still lack it."""
        cdef Queue queue
        cdef Request request
        cdef int position
        for queue in self.queues.values():
            request = queue.first
            while request is not None:
                if request.id <= last_id and request.result != OPEN and type(request) is Write and (
                        request.plan.partition >= 0 and request.tally.acks):
                    position = request.plan.position(member)
                    if position >= 0 and request.tally.missing(1 << position):
                        return True
                request = request.later
        return False

    def partitions_unsent(self, int member):
        """Return the partitions of the open writes that have left a replica out, which will get hints."""
        cdef Queue queue
        cdef Request request
        cdef int position
        partitions = set()
        for queue in self.queues.values():
            request = queue.first
            while request is not None:
                position = request.plan.position(member) if type(request) is Write else -1
                if position >= 0 and request.plan.partition >= 0 and request.tally.acks and not (
                        request.tally.acks | request.tally.open) >> position & 1:
                    partitions.add(request.plan.partition)
                request = request.later
        return partitions

    cdef Request find(self, uint64_t number):
        """None: it is not under way."""
        cdef Request request = <Request>self.recent[<Py_ssize_t>(number % RECENT)]
        return request if request is not None and request.id == number else self.displaced.get(number)

    cdef void prefetch(self, uint64_t number) noexcept:
        """Its answer is received in a moment. Hundreds of others have been served since it was touched."""
        cdef const char* request = <const char*>PyList_GET_ITEM(self.recent, <Py_ssize_t>(number % RECENT))
        cdef size_t at
        for at in range(0, sizeof(Write), 64):
            prefetch_line(request + at)

    # -- from the beginning to the end --------------------------------------------------------

    cdef int add(self, Request request, Course course, Plan plan, Sink sink, int level,
                 uint32_t timeout_ms) except -1:
        """Give a new request its number, and begin its time-out."""
        self.next_id += 1
        request.id, request.course, request.plan, request.sink = self.next_id, course, plan, sink
        request.tally = Tally.__new__(Tally)
        request.level, request.began_ms = level, self.env.monotonic_ms
        request.target, request.timeout_ms = -1, timeout_ms
        request.deadline = sink.deadline
        if request.deadline is None:
            request.deadline = new_deadline(self.roster, timeout_ms)
        end_wait(&request.deadline.waits, self.env)
        cdef Py_ssize_t place = request.id % RECENT
        cdef Request earlier = <Request>self.recent[place]
        if earlier is not None:
            self.displaced[earlier.id] = earlier
        self.recent[place] = request
        self.under_way += 1
        return self.await_timeout(request)

    def renumber(self, Request request):
        """Give an open request a new number, so that no answer to its earlier frames reaches it."""
        cdef Py_ssize_t place = request.id % RECENT
        if self.recent[place] is request:
            self.recent[place] = None
        else:
            del self.displaced[request.id]
        self.next_id += 1
        request.id = self.next_id
        self.displaced[request.id] = request

    cdef int finish(self, Request request, int result, object text) except -1:
        """Tell the sink, once. `text` is the error, or None."""
        if request.result != OPEN:
            return 0
        if result == SUCCESS and self.env.broken_invariant is not None:
            return self.end_halted(request)
        failure = None if text is None else as_failure(text)
        if failure is not None and failure.definite and exposure_of(request) > (
                TURNED_DOWN if request.target >= 0 else UNSENT):
            self.env.halt(f"a write that a replica may hold ends with: {failure}")
        if self.env.monotonic_ms > request.deadline.waits.noted_ms:
            charge_silence(self.roster, request)
        request.result, request.text = result, failure
        if isinstance(request, StampedRequest):
            self.abandon_stamp(<StampedRequest>request)
        drop_successor(request)
        if result == NO_QUORUM:
            self.no_quorums += 1
        elif result == TIMED_OUT:
            self.timeouts += 1
        if request.tally.over() and not request.is_blocked():
            self.forget(request)
        sink, request.sink = request.sink, None
        cdef Waits* outer = swap_ending(&request.deadline.waits)
        try:
            (<Sink>sink).done(request)
        finally:
            swap_ending(outer)
        return 0

    cdef int end_stamp(self, StampedRequest request, Ending ending) except -1:
        """Note in this node's account how the stamp of a request has ended, if it is open there."""
        if request.place:
            self.stamps.close(request.place, ending)
            if database_in(request) < WHOLE:
                self.stamps.note_news(request.plan, request.hlc)
            request.place = 0
        return 0

    cdef int abandon_stamp(self, StampedRequest request) except -1:
        """The request will not succeed under its present stamp. No read can meet one that nobody stored."""
        return self.end_stamp(request, DOUBTFUL if request.exposure >= PERHAPS_STORED else SUCCEEDED)

    cdef int end_halted(self, Request request) except -1:
        """Fail a request because this node has halted. An entry is in its leader's log from the start."""
        return self.finish(request, NO_QUORUM, of_stored_write(outcome.HALTED)
                           if is_entry(request) or exposure_of(request) != UNSENT else outcome.HALTED)

    cdef int forget(self, Request request) except -1:
        """Nothing more is expected of it."""
        cdef Py_ssize_t place = request.id % RECENT
        if self.recent[place] is request:
            self.recent[place] = None
        elif self.displaced.pop(request.id, None) is None:
            return 0
        self.under_way -= 1
        if request.queue is not None:
            request.queue.remove(request)
        if request.tally.fenced:
            self.behind.forget(request)
        return request.course.ended(request)

    def abandon(self):
        """Let go of all requests and tell nobody, for a node that ends before its process does. The garbage
        collector does not see requests, so each would keep the whole node alive."""
        cdef Request request
        for request in (*filter(None, self.recent), *self.displaced.values(), *self.slow, *self.late):
            if request.queue is not None:
                request.queue.remove(request)
            request.course = request.sink = None
            drop_successor(request)
            if type(request) is Write:
                (<Write>request).probe = None

    # -- answers ------------------------------------------------------------------------------

    cdef int receive(self, int member, const Frame* frame) except -1:
        """An answer to one of them, or to none any more."""
        cdef Request request = self.find(frame.header.request)
        cdef int position
        if request is None:
            return 0
        if (request.result == OPEN or is_entry(request)) and (
                self.env.monotonic_ms > request.deadline.waits.noted_ms):
            charge_answer(self.roster, request, member, frame)
        if frame.kind == OUTCOME or frame.kind == REPLY or frame.kind == CONSULTED:
            if request.target == member or (
                    frame.kind == OUTCOME and type(request) is Write and (<Write>request).was_forwarded):
                return request.course.receive(request, -1, frame)
            return 0
        if request.target == member and type(request) is Write:    # it may have paired (blind.pyx)
            return request.course.receive(request, -1, frame)
        if request.target >= 0 or frame.header.since != request.plan.since:
            return 0               # to what was asked before, or under an older plan
        position = request.plan.position(frame.header.member if frame.header.flags & HINTED else member)
        if position < 0:
            return request.course.receive_outside(request, member, frame)
        if frame.header.status == STALE and request.tally.open & (1 << position):
            request.tally.lose(1 << position)
            request.tally.fenced |= 1 << position
            self.behind.ask(member)
            return request.course.judge(request)
        return request.course.receive(request, position, frame)

    def member_lost(self, int member):
        """Its connection broke, or it was declared down: it will not answer what is under way.

        Writes that were answered long ago may wait for it by the ten thousand, if it froze. Keeping hints
        for all of them at once would stop this node for some tenths of a second: ticks do that."""
        cdef Request request
        cdef int position
        for request in self.pending.values():
            if request.target >= 0:
                if request.target == member and request.result == OPEN:
                    charge_member(self.roster, request, member)
                    request.course.target_lost(request)
                continue
            position = request.plan.position(member)
            if position < 0:
                request.course.outsider_lost(request, member)
            elif (request.tally.open | request.tally.unsynced) & (1 << position):
                charge_member(self.roster, request, member)
                request.tally.lose(1 << position)
                request.tally.lose_unsynced(1 << position)
                if request.result == OPEN:
                    request.course.judge(request)
                elif request.tally.open == 0:
                    self.late.append(request)

    # -- a newer document ---------------------------------------------------------------------

    cdef int outrun(self, Request request) except -1:
        """Replicas refuse its plan, and without them it cannot end: begin again under a newer one, now or
        when there is one."""
        cdef uint32_t since = self.roster.since
        if request.plan.partition != EVERYONE:
            since = self.roster.plan_of(PyBytes_AS_STRING(request.key)).since
        if since <= request.plan.since:
            self.behind.keep_request(request)
            return 0
        return self.begin_again(request)

    cdef int begin_again(self, Request request) except -1:
        try:
            return request.course.begin_again(request)
        except levels.BadLevel as error:
            return self.finish(request, FAILED, f"ERR {error}")

    cdef bint waits_for_company(self, Request request) except -1:
        """Too few replicas are there. If that is because this node has not met some of them yet, which takes
        a moment after a start or a join, the request begins again in a few milliseconds."""
        meet_ms = self.env.timers.among(timers.MEET, request.plan.replicas)
        if (self.env.monotonic_ms >= request.began_ms + meet_ms
                or not request.tally.need.possible(0, self.roster.expected(request.plan))):
            return False
        self.env.call_later(LOOK_AGAIN_MS, partial(self.look_again, request))
        return True

    def look_again(self, Request request):
        if request.result == OPEN:
            self.begin_again(request)

    def go_on(self, requests):
        """These waited for another document, and there is one."""
        cdef Request request
        for request in requests:
            if request.result == OPEN:
                self.outrun(request)

    # -- time ---------------------------------------------------------------------------------

    cdef int await_timeout(self, Request request) except -1:
        """Begin its time-out, perhaps again, as far as its Deadline allows."""
        cdef uint32_t wait_ms = request.deadline.wait_ms(self.roster, request.plan, request.timeout_ms)
        return self.await_expiry(request, wait_ms)

    cdef int await_expiry(self, Request request, uint32_t wait_ms) except -1:
        if request.queue is not None:
            request.queue.remove(request)
        request.expires_ms = self.env.monotonic_ms + wait_ms
        if self.last_queue is None or wait_ms != self.last_timeout_ms:
            if wait_ms not in self.queues:
                self.queues[wait_ms] = Queue()
            self.last_queue, self.last_timeout_ms = self.queues[wait_ms], wait_ms
        return self.last_queue.append(request)

    cdef int await_hedge(self, Request request) except -1:
        """`hedge` it if it takes unusually long: what takes answers of distant members takes longer.

        Hardly any does, so nothing is kept for it: it is found in the queue of time-outs when it is old."""
        if self.roster.farthest_ms:
            request.distance_ms = way_of(self.roster, request)
        request.hedgeable = True
        if request.is_old:
            queue_hedge(self, request)
        return 0

    cdef int grow_old(self, Queue queue, uint64_t born_ms) except -1:
        """Those of a queue that are older than this."""
        cdef Request request
        while queue.young is not None and queue.young.began_ms <= born_ms:
            request = queue.young
            queue.young, request.is_old = request.later, True
            if request.hedgeable and request.result == OPEN:
                queue_hedge(self, request)
        return 0

    cdef int learn_usual(self, Request request) noexcept:
        """One more sample for the estimate of the 99th percentile."""
        cdef double took_ms = <double>(self.env.monotonic_ms - request.began_ms)
        if request.distance_ms:
            self.far_usual_ms = nearer_to(took_ms, self.far_usual_ms or took_ms)
        else:
            self.usual_ms = nearer_to(took_ms, self.usual_ms)
        return 0

    def tick(self):
        """Time-outs and hedges; every 10 ms or so."""
        cdef Queue queue
        cdef Request request
        cdef uint64_t now_ms = self.env.monotonic_ms
        for queue in self.queues.values():
            self.grow_old(queue, now_ms - min(now_ms, patience_ms(self.usual_ms)))
        hedge_ms = patience_ms(self.usual_ms)
        while self.slow and (<Request>self.slow[0]).began_ms + hedge_ms <= now_ms:
            request = self.slow.popleft()
            if request.result == OPEN:
                request.course.hedge(request)
        while self.distant and self.distant[0][0] <= now_ms:
            request = self.find(heappop(self.distant)[1])
            if request is not None and request.result == OPEN:
                request.course.hedge(request)
        for _ in range(min(LATE_AT_ONCE, len(self.late))):
            request = self.late.popleft()
            request.course.judge(request)
        for queue in list(self.queues.values()):
            while queue.first is not None and queue.first.expires_ms <= now_ms:
                self.expire(queue.first)
        if len(self.queues) > 64:
            self.queues = {ms: queue for ms, queue in self.queues.items()
                           if (<Queue>queue).first is not None or queue is self.last_queue}

    def discount_pause(self, uint64_t pause_ms):
        """Take a time for which this node has stood still out of the time-outs and of the others' silence.

        Their answers may wait unread, or they have stood still, too, as when a shared disk or machine stalls.
        A client that has chosen a short time-out keeps it."""
        cdef Queue queue
        cdef Request request
        cdef int member
        cdef uint64_t now_ms = self.env.monotonic_ms
        self.roster.paused_ms += pause_ms
        for timeout_ms, queue in self.queues.items():
            request = None if self.defaults.is_short(timeout_ms) else queue.first
            while request is not None:
                request.expires_ms = min(request.expires_ms + pause_ms, now_ms + timeout_ms)
                request = request.later
        for member in range(len(self.roster.members)):
            if self.roster.silence.since_ms[member]:
                self.roster.silence.since_ms[member] = min(
                    self.roster.silence.since_ms[member] + pause_ms, now_ms)

    def expire(self, Request request):
        """A client in a hurry is told sooner than answers are given up: who has not answered yet may be far
        away, and need no hint."""
        cdef uint64_t now_ms = self.env.monotonic_ms, heard_until_ms = 0
        if self.awaits_transfer(request) or self.awaits_syncs(request) or (request.result == OPEN and (
                self.awaits_verdict(request) or self.awaits_work(request) or self.awaits_stream(request))):
            return
        charge_silence(self.roster, request)
        text = request.course.give_up(request) if request.result == OPEN else None
        if isinstance(request, StampedRequest):
            heard_until_ms = (<StampedRequest>request).heard_until_ms
        if request.tally.open | request.tally.unsynced and now_ms < heard_until_ms:
            self.await_expiry(request, heard_until_ms - now_ms)
        else:
            request.tally.open = request.tally.hint_open = 0
            request.tally.lose_unsynced(request.tally.unsynced)
            request.unblock(self.env)
            self.forget(request)
        if text is not None:
            self.finish(request, TIMED_OUT, text)

    def awaits_transfer(self, Request request):
        """Return whether a request goes on, because its values are too long for its time-out."""
        cdef uint64_t now_ms = self.env.monotonic_ms
        cdef uint64_t end_ms = request.began_ms + transfer_ms(request.value_bytes())
        if now_ms >= end_ms:
            return False
        request.timeout_ms = end_ms - request.began_ms
        request.deadline.extend(self.roster, end_ms - now_ms)
        self.await_expiry(request, end_ms - now_ms)
        return True

    def awaits_syncs(self, Request request):
        """Return whether a request goes on, because its replicas' syncs are slow. That is decided only now,
        since they may have been quick when it began. A client with a short time-out keeps it."""
        if not self.env.timers.slowest_ms or self.defaults.is_short(request.timeout_ms):
            return False
        cdef uint64_t now_ms = self.env.monotonic_ms
        cdef uint64_t end_ms = request.began_ms + request.timeout_ms + self.env.timers.among(
            timers.SYNCS, request.plan.replicas)
        if now_ms >= end_ms:
            return False
        self.await_expiry(request, min(end_ms - now_ms, SYNCS_LOOK_MS))
        return True

    def awaits_verdict(self, Request request):
        """Return whether a request that another node coordinates gets a moment longer. That node has the same
        time-out, and only it can say which replicas were silent."""
        cdef uint32_t timeout_ms = request.timeout_ms
        cdef uint64_t end_ms = request.began_ms + timeout_ms + min(timeout_ms // 4, VERDICT_SHARE_MS_MAX)
        if request.expires_ms < request.began_ms + timeout_ms and (
                not request.deadline.remaining_ms(self.roster)):
            return False                   # its Deadline has ended it before that time-out
        wait_ms = self.env.timers.of(timers.VERDICT, request.target)
        if self.defaults.is_short(timeout_ms) or request.deadline.remaining_ms(self.roster) < wait_ms:
            wait_ms = timers.VERDICT.near_ms
        end_ms += wait_ms
        if request.target < 0 or self.env.monotonic_ms >= end_ms or not self.roster.is_responsive(
                request.target):
            return False
        self.await_expiry(request, end_ms - self.env.monotonic_ms)
        return True

    def awaits_work(self, Request request):
        """Return whether the time-out of a request begins again. It does while a replica is busy, and while
        a write is held back, or takes several rounds among distant replicas."""
        cdef Roster roster = self.roster
        if not ((is_held_back(request) or awaits_distant_write(roster, request)
                 or roster.is_patient(request.plan))
                and roster.is_worth_waiting(request.plan, request.level, request.timeout_ms)
                and request.deadline.may_begin(roster, request.plan)):
            return False
        self.await_timeout(request)
        return True

    def awaits_stream(self, Request request):
        """Return whether the time-out of a request across data centres begins again, because its answer may
        be behind long ones that are still arriving. Reads cannot take turns as writes do, since their size
        is not known in advance."""
        if request.plan.near == request.plan.everywhere or request.level in levels.LOCAL:
            return False
        awaited = [request.target] if request.target >= 0 else [
            member for i, member in enumerate(request.plan.replicas) if request.tally.open >> i & 1]
        if not any([self.env.is_streaming(member) for member in awaited]):
            return False
        if not request.deadline.renew_in_queue(self.roster, request.timeout_ms):
            return False
        self.await_timeout(request)
        return True


cdef bint is_held_back(Request request) except -1:
    """Return whether enough replicas have stored a write, and only a lease holder or a leader has yet to hear
    of it. At a distance, most of that time passes while the replicas are asked again."""
    cdef Tally tally = request.tally
    cdef uint32_t asked_again = (<Write>request).taken_by & tally.open if type(request) is Write else 0
    if request.plan.mine >= 0:
        asked_again &= ~(1 << request.plan.mine)
    return tally.bound | asked_again != 0 and tally.need.met(tally.acks | asked_again)


cdef bint awaits_distant_write(Roster roster, Request request) except -1:
    """Return whether a write was forwarded, and has distant replicas. An election at its coordinator, or the
    rounds after its return from there, can then outlast a time-out. A coordinator reports its own."""
    return type(request) is Write and (<Write>request).was_forwarded and (
        roster.distance_at(request.plan, request.level) != 0)


cdef uint32_t way_of(Roster roster, Request request) noexcept:
    """Return the sum of the round trips that a request waits for. A coordinator elsewhere may have to hear
    from any replica, since that may hold a lease."""
    if request.target < 0:
        return roster.distance_of(request.plan, request.tally.open)
    return roster.silence.distance_ms[request.target] + (
        roster.distance_at(request.plan, request.level) if request.tally.need.leased
        else roster.quorum_distance(request.plan, request.tally.need))


cdef int queue_hedge(Requests requests, Request request) except -1:
    cdef uint64_t wait_ms = 0
    if type(request) is Write and requests.env.timers.slowest_ms:
        wait_ms = requests.env.timers.among(timers.FORWARDED, request.plan.replicas)
    if request.distance_ms:
        wait_ms += max(timers.HEDGE.at(request.distance_ms), patience_ms(requests.far_usual_ms))
    if wait_ms:
        heappush(requests.distant, (request.began_ms + wait_ms, request.id))
    else:
        requests.slow.append(request)
    return 0


cdef inline bint is_entry(Request request) noexcept:
    return type(request) is Write and (<Write>request).owner == LOGGED_STAMP


cdef inline Exposure exposure_of(Request request) noexcept:
    return (<StampedRequest>request).exposure if isinstance(request, StampedRequest) else UNSENT


cdef inline void drop_successor(Request request) noexcept:
    if type(request) is Write:
        (<Write>request).successor = None


cdef inline uint64_t patience_ms(double usual_ms) noexcept:
    """How old a request is that takes unusually long."""
    return <uint64_t>min(HEDGE_MS_MAX, max(HEDGE_MS_MIN, 2 * usual_ms))


cdef inline double nearer_to(double took_ms, double usual_ms) noexcept:
    """The estimate of a 99th percentile after one more sample; never below a millisecond."""
    cdef double step = max(1.0, usual_ms / 10)
    return max(1.0, usual_ms + (0.99 * step if took_ms > usual_ms else -0.01 * step))
