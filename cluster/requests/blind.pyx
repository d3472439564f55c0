"""Blind writes (a plain SET or DEL): coordinated by the preferred coordinator of their key, or anywhere else.

The node that was asked stamps the write and sends it to the first replica that lives, in this data centre if
there is one; that sends it to all replicas (writes.pyx) and answers when the level is met.

Where the node that was asked is a replica, and the two are enough for the level, it offers to *pair*: the
first replica only stores the write, and the asked one does the rest. Either way the first replica sees each
write before any other does, which keeps it in order with the commands that run there.

    forwarded   asked -> first -> asked, third -> first -> asked      six frames, two round trips
    paired      asked -> first -> asked -> third -> asked             four frames, one round trip

With `appendfsync always` the first replica answers before its sync, and acknowledges the write after it. So
the two sync side by side, for one frame more.

The first replica does not pair while a write of its own of that key is under way: the paired one could
overtake it, and then it would be stamped again.

A blind write keeps the dot that its first node gave it, so one that was forwarded and is not answered within
the usual time, or whose coordinator is lost, can be coordinated here (takeover.pyx). (Were it stamped by its
coordinator, one that a frozen process finds in its socket half a minute later would come out as the newest.)
A coordinator that meets something newer answers OVERTAKEN, and only the first node stamps again. It does not
if enough replicas for the level had nothing newer after the write began: then the stamp is *final*
(write.pyx).

The coordinator of a *delegated* write (overtaking.pyx) may stamp it again until its time-out is over. It is
not taken over from then on, and neither are the writes of its key that follow it in a pipeline.
"""

from cluster.bus.defaults cimport Defaults
from cluster.bus.headers cimport AckHeader, clear_header, take_header
from cluster.bus.results cimport FAILED, NO_QUORUM, OPEN, OVERTAKEN, PAIRED, SUCCESS
from cluster.bus.wire cimport (
    DEFINITE, DELEGATED, FORWARD, ONCE, OUTCOME, SLOPPY, STRICT, TOMBSTONE, WAS_MISSED, Header,
    complaint_in, make_frame, row_in, ACKNOWLEDGE, APPLIED, BEFORE_SYNC,
)
from cluster.errors import StoreError
from cluster.leases.grantor cimport Round
from cluster.leases.holder cimport count_write
from cluster.requests.request cimport database_in
from cluster.requests.successors cimport note_successor
from cluster.requests.write cimport (
    AT_COORDINATOR, AT_DELEGATE, DELEGATED_STAMP, FINAL, MISSED_AT_COORDINATOR, NEWER_AT_COORDINATOR,
    PERHAPS_STORED, RESTAMPED, SENDERS_STAMP, yields)
from cluster.storage.replica cimport TAKEN, Replica
from cluster.storage.store cimport ABSENT, FOUND
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

from cluster.branches import reached
from cluster.quorum import levels, outcome
from cluster.quorum.failure import Failure, of_stored_write
from cluster.versions.state import DamagedState

cdef int SERIAL = levels.SERIAL


cdef class RemoteSink(Sink):
    """Tells the node that forwarded a write how it ended."""

    cdef object link
    cdef uint64_t request_id, hlc          # as that node knows the write
    cdef uint8_t flags
    cdef Environment env

    cdef int done(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        cdef OutcomeHeader header
        cdef bytes text = request.text.encode() if request.text else b""
        clear_header(&header)
        header.request, header.sent_hlc = self.request_id, self.env.clock.last
        header.status, header.hlc, header.actor = request.result, self.hlc, request.actor
        header.newest_hlc, header.since = request.newest_hlc, request.plan.since
        header.taken_by = request.tally.acks | request.taken_by
        header.may_be_stored = request.exposure >= RESTAMPED
        header.longest_wait = request.deadline.waits.longest[0]
        header.flags = self.flags | WAS_MISSED * request.was_missed | (
            DEFINITE if request.text and request.text.definite else 0)
        self.env.answer(self.link, make_frame(
            OUTCOME, <Header*>&header, b"", 0, PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text)))
        return 0


cdef class BlindWrites(Course):
    """The course of those that another node coordinates; what is done here goes the course of `writes`."""

    def __init__(self, Writes writes):
        self.requests, self.roster, self.writes = writes.requests, writes.roster, writes
        self.env, self.clock = writes.env, writes.clock

    cdef int write(self, bytes key, bytes value, uint64_t deadline_ms, bint tombstone, int level,
                   uint32_t timeout_ms, uint8_t flags, Sink sink) except -1:
        """Raises levels.BadLevel."""
        cdef Plan plan = self.roster.plan_of(PyBytes_AS_STRING(key))
        cdef int member
        cdef Write request
        plan.need(level, True)
        member = self.roster.quickest(plan, level)
        request = self.writes.make(plan, sink, level, timeout_ms)
        request.key, request.value = key, value
        request.deadline_ms, request.tombstone, request.flags = deadline_ms, tombstone, flags
        cdef Write earlier = note_successor(self.requests, request)
        if not self.clock.agreed:
            return self.requests.finish(request, NO_QUORUM, outcome.NO_AGREED_TIME)
        self.writes.stamp(request)
        if earlier is not None and earlier.state == AT_DELEGATE:
            return self.forward(request, earlier.target, AT_DELEGATE)
        if member >= 0 and member != self.roster.me:
            return self.forward(request, member, AT_COORDINATOR)
        return self.writes.coordinate(request)

    cdef int forward(self, Write request, int member, WriteState state) except -1:
        cdef ForwardHeader header
        clear_header(&header)
        self.writes.stop_counting(request)
        request.enter(state, self.env)
        request.course, request.target = self, member
        header.request, header.sent_hlc, header.level = request.id, self.clock.last, request.level
        header.hlc, header.actor = request.hlc, request.actor
        header.deadline_ms, header.timeout_ms = request.deadline_ms, request.timeout_ms
        header.flags = self.roster.flags_to_send(request.plan, database_in(request), request.level,
                                                 request.level, request.flags)
        header.flags |= TOMBSTONE * request.tombstone | DELEGATED * (state == AT_DELEGATE)
        header.yields = yields(request)
        request.tally.need = request.plan.need(request.level, True)
        request.was_newest = request.plan.mine >= 0 and self.is_newest_here(request)
        if request.was_newest and state == AT_COORDINATOR and self.may_pair(request, member):
            header.pairing_since, request.beat = request.plan.since, self.writes.leases.holder.beat
        if not self.env.send(member, make_frame(
                FORWARD, <Header*>&header, PyBytes_AS_STRING(request.key), PyBytes_GET_SIZE(request.key),
                PyBytes_AS_STRING(request.value), PyBytes_GET_SIZE(request.value))):
            return self.take_back(request)
        self.forwards += 1
        request.note_forwarded()
        self.requests.await_hedge(request)
        if request.distance_ms <= self.roster.silence.distance_ms[member]:     # it waits for nobody distant
            self.roster.silence.asked(member, self.env.monotonic_ms)
        return 0

    cdef int take_over(self, Write request) except -1:
        """Coordinate here what another node should have coordinated."""
        request.tally.open = 0
        return self.writes.coordinate(request)

    cdef int take_back(self, Write request) except -1:
        """`take_over` for a write that its coordinator has not taken."""
        return self.take_over(request)

    cdef int judge(self, Request request) except -1:
        """A delegated write counts no more answers of its earlier round."""
        return 0

    cdef object give_up(self, Request request):
        return outcome.not_relayed(self.roster, request)

    cdef int receive(self, Request any_request, int position, const Frame* frame) except -1:
        """How it ended there."""
        cdef Write request = <Write>any_request
        cdef OutcomeHeader header
        take_header(&header, frame)
        cdef int status = header.status
        if is_synced_pair(request, frame):
            return self.go_on_paired(request, frame)
        if frame.kind != OUTCOME or header.hlc != request.hlc or (
                (header.flags & DELEGATED != 0) != (request.state == AT_DELEGATE)):
            return 0               # of an earlier round: an outcome names the stamp, too
        if status == PAIRED:
            return self.go_on_paired(request, frame)
        request.note_outcome(header.may_be_stored != 0)
        if status == OVERTAKEN:
            return self.receive_overtaken(request, &header)
        if status == NO_QUORUM and request.result == OPEN and request.state != AT_DELEGATE and (
                self.reaches_enough(request)):
            # More than the coordinator does: that has just been started, or is cut off.
            if request.exposure >= PERHAPS_STORED:
                return self.target_lost(request)
            return self.take_back(request)
        if request.distance_ms and status == SUCCESS:
            self.requests.learn_usual(request)     # where nobody reads across, writes tell how far it is
        if status == SUCCESS and request.state != AT_DELEGATE:
            return self.writes.succeed(request)
        if not frame.body_bytes:
            return self.requests.finish(request, status, None)
        failure = Failure(complaint_in(frame), header.flags & DEFINITE != 0)
        if request.exposure >= RESTAMPED:
            failure = of_stored_write(failure)
        return self.requests.finish(request, status, failure)

    cdef int receive_overtaken(self, Write request, const OutcomeHeader* header) except -1:
        """The coordinator has met something newer: a logged command that has missed the write, or another
        write."""
        if header.flags & WAS_MISSED:
            self.writes.arbiter.meet(request, MISSED_AT_COORDINATOR, header.newest_hlc)
            return 0
        if request.state == AT_DELEGATE:
            request.enter(AT_COORDINATOR, self.env)
        if was_taken_by_enough(request, self.roster.plan_of(<bytes>request.key), header):
            request.expose(FINAL)
        if request.exposure == FINAL:
            return self.take_over(request)
        if request.was_hedged and yields(request) and request.successor is None and not header.may_be_stored:
            reached("a hedged write was stored only in an earlier round")
        self.writes.arbiter.meet(request, NEWER_AT_COORDINATOR, header.newest_hlc)
        return 0

    cdef bint reaches_enough(self, Write request) except -1:
        return request.plan.need(request.level, True).possible(0, self.roster.living(request.plan))

    # -- as a pair ----------------------------------------------------------------------------

    cdef bint may_pair(self, Write request, int member) except -1:
        """The two must not sync one after the other."""
        cdef Plan plan = request.plan
        cdef Defaults defaults = self.requests.defaults
        return (plan.may_lease and (defaults.overlaps_syncs or not defaults.wait_for_sync)
                and request.tally.need.met(plan.near & (1 << plan.mine | 1 << plan.position(member)))
                and self.writes.has_newest_plan(request))

    cdef bint is_newest_here(self, Write request) except -1:
        """Then whatever is newer here later on has come beside the write, not before it."""
        cdef Replica replica = self.writes.replica
        cdef Row there
        cdef int answer
        if request.hlc <= max(replica.last_swept_hlc, replica.lines[request.plan.partition]):
            return False
        try:
            answer = replica.look(PyBytes_AS_STRING(request.key), <uint32_t>PyBytes_GET_SIZE(request.key),
                                  request.hlc, request.actor, &there)
        except StoreError:
            return False
        return answer == ABSENT or (answer == FOUND and there.hlc < request.hlc)

    cdef bint pairs(self, int member, object link, const Frame* frame) except -1:
        """At the first replica: whether it has taken the offer, stored the write and said so."""
        cdef Plan plan = self.roster.plan_of(frame.key)
        cdef AckHeader header
        cdef Row row
        cdef uint32_t left_ms = 0
        if plan.mine < 0 or not plan.may_lease or self.writes.is_under_way(frame.key):
            return False
        row_in(frame, &row)
        row.annotation = 0
        try:
            if self.writes.replica.apply_awaited(frame.key, <uint32_t>frame.key_bytes, &row, False) != TAKEN:
                return False
        except (StoreError, DamagedState):
            return False                   # coordinating meets the same, and tells of it
        self.writes.leases.holder.mark_written(plan, frame)
        self.writes.leases.bypasses.note_write(frame.key, row.hlc, row.actor, frame.header.level, member)
        clear_header(&header)
        header.request, header.sent_hlc = frame.header.request, self.clock.last
        header.status, header.hlc, header.actor = PAIRED, row.hlc, row.actor
        count_write(self.writes.leases.holder, plan.partition, member)
        header.named = self.writes.leases.grantor.named_for(
            frame.key, frame.key_bytes,
            Round(member, frame.header.level, row.hlc, 0, 0, frame.header.flags & STRICT != 0), &left_ms)
        header.lease_left_ms = left_ms
        if self.requests.defaults.wait_for_sync and self.requests.defaults.overlaps_syncs:
            header.flags = BEFORE_SYNC
        self.env.answer(link, make_frame(OUTCOME, <Header*>&header, b"", 0, b"", 0))
        if header.flags:
            header.flags, header.status, header.since = 0, APPLIED, plan.since
            self.env.answer(link, make_frame(ACKNOWLEDGE, <Header*>&header, b"", 0, b"", 0))
        return True

    cdef int go_on_paired(self, Write request, const Frame* frame) except -1:
        cdef AckHeader ack
        take_header(&ack, frame)
        request.expose(FINAL if request.was_newest else PERHAPS_STORED)
        if request.was_newest and self.writes.has_newest_plan(request):
            self.ended(request)
            return self.writes.go_on_after(request, request.plan.position(request.target), &ack)
        return self.take_over(request)

    # -- those of other nodes -----------------------------------------------------------------

    cdef int receive_forward(self, int member, object link, const Frame* frame) except -1:
        """Coordinate a write that another node has stamped."""
        cdef ForwardHeader header
        take_header(&header, frame)
        cdef Plan plan = self.roster.plan_of(frame.key)
        if 0 != header.pairing_since == plan.since and self.clock.believes(header.hlc) and (
                self.pairs(member, link, frame)):
            return 0
        cdef RemoteSink sink = RemoteSink.__new__(RemoteSink)
        cdef Write request
        sink.link, sink.request_id, sink.env = link, header.request, self.env
        sink.hlc, sink.flags = header.hlc, header.flags & DELEGATED
        request = self.writes.make(plan, sink, header.level, header.timeout_ms)
        request.key = frame.key[:frame.key_bytes]
        request.value = frame.body[:frame.body_bytes]
        request.hlc, request.actor = header.hlc, header.actor
        request.owner = DELEGATED_STAMP if sink.flags != 0 and self.env.stands(link) else SENDERS_STAMP
        request.is_told_to_yield = header.yields != 0
        request.deadline_ms = header.deadline_ms
        request.tombstone = header.flags & TOMBSTONE != 0
        request.flags = header.flags & (STRICT | SLOPPY | ONCE)
        if not self.clock.agreed:
            return self.requests.finish(request, NO_QUORUM, outcome.NO_AGREED_TIME)
        if not self.clock.believes(request.hlc):
            return self.requests.finish(request, FAILED, "ERR " + self.clock.doubt(request.hlc))
        if request.level == SERIAL:
            return self.requests.finish(request, FAILED, "ERR no write at level SERIAL comes by this way")
        try:
            return self.writes.coordinate(request)
        except levels.BadLevel as error:
            return self.requests.finish(request, FAILED, f"ERR {error}")


cdef bint was_taken_by_enough(Write request, Plan newest, const OutcomeHeader* header) except -1:
    """Whether the replicas that an OUTCOME names as having taken it, and this node's, meet the level. It may
    name them by the `newest` plan, if that has the same replicas as the request's."""
    cdef Plan plan = request.plan
    if header.since != plan.since and newest.has_replicas_of(plan):
        plan = newest
    cdef uint32_t mine = 1 << plan.mine if request.was_newest else 0
    cdef uint32_t taken = <uint32_t>header.taken_by
    return taken != 0 and header.since == plan.since and (
        plan.need(request.level, True).met(taken | mine))


cdef bint is_synced_pair(Write request, const Frame* frame) noexcept:
    """Return whether this acknowledgement has overtaken the PAIRED outcome, whose fields it repeats."""
    cdef const AckHeader* ack = <const AckHeader*>&frame.header
    return (frame.kind == ACKNOWLEDGE and request.state == AT_COORDINATOR and ack.status == APPLIED
            and ack.hlc == request.hlc and ack.actor == request.actor and ack.since == request.plan.since)
