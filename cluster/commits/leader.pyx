"""The leader of a commit log: it runs commands at once, and stages their effects until a majority has them.

    run a command -> log its versions as one entry -> APPEND to the followers -> chosen -> apply -> complete

Until an entry is chosen its versions are only *staged*: the leader's next commands see them, and nothing else
does. So a replica's data holds only chosen entries, and repair may copy it in any order. A chosen entry is
applied like any other write (requests/writes.pyx), which brings hints, read leases and moves along. Where the
leader and one follower are a majority, that follower applies the entry as it logs it, and a command takes one
round trip; otherwise it takes two.

Many entries are in flight. A follower logs them without gaps, so an entry is chosen only after all before
it, and proposers are answered in order.

If an entry fails, the leader steps down, and the next election decides what becomes of the entries in flight.
If every follower has refused the entry, the leader erases it instead, and its command can run again.

A follower that logs an entry votes for nobody else for LEADER_LEASE_MS. While a majority has granted that
lease, a command that only reads needs no entry.

Sources: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014; Liskov and
Cowling, "Viewstamped Replication Revisited", 2012.
"""

from cluster.bus.results cimport NO_QUORUM, OPEN, SUCCESS
from cluster.bus.wire cimport (
    ACKNOWLEDGE, APPEND, APPENDED, AT_ONCE, GAP, HIGHER_TERM, LOCAL_LOG, LOGGED, MAY_HAVE, STRICT, UNCOUNTED,
    Frame, Header, complaint_in, make_frame, zero,
)
from cluster.quorum.tally cimport Tally
from cluster.requests.request cimport Sink
from cluster.requests.writes cimport greatest_hlc
from cluster.versions.row cimport Row
from cluster.versions.state cimport state_of
from cluster.versions.version cimport Version
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t

from cluster.bus.wire import split_versions
from cluster.errors import StoreError
from cluster.quorum import levels, outcome
from cluster.quorum.failure import Failure, as_failure, refusal

cdef int SERIAL = levels.SERIAL
cdef enum:
    HELD_MS = 392              # of the lease, for a clock that runs slower than the followers' clocks
    WINDOW_BYTES = 3 << 20     # no command begins while more is in flight: a vote carries it in one frame

LEADER_LOST = Failure("NOQUORUM the leader of this key lost its majority while the command was in flight; "
                      "the write may still take effect")


cdef class Proposer:
    """A command that waits for the log."""

    cdef int decided(self, Outcome result, object error) except -1:
        """Hear the outcome, once. `error` is None for COMMITTED and DEPOSED."""
        raise NotImplementedError


cdef class EntrySink(Sink):
    cdef int done(self, Request request) except -1:
        return (<Entry>request.course).leader.advance()


cdef Sink ENTRY_SINK = EntrySink()


cdef class Leader:
    """This node as the leader of one group, in whichever term. It notes in `notices` what the followers
    have to be told: {group: None for its progress, or (plan, term, complete index) if it has resigned}."""

    def __init__(self, Writes writes, ReplicaLog log, int level, dict notices):
        self.writes, self.env, self.roster = writes, writes.env, writes.roster
        self.log, self.level, self.notices = log, level, notices
        self.queue, self.staged = [], {}

    # -- for the election ---------------------------------------------------------------------

    def begin(self, Plan plan, uint64_t term, bytes tail):
        """Lead in a term. The `tail` of the most advanced log among the voters becomes its first entry, and
        no command runs before that is complete.

        Where a majority takes several followers, an empty entry comes first even without a tail: a rival
        candidate could otherwise leave a command logged by too few, and its outcome unknown. Raises
        StoreError."""
        self.plan, self.need = plan, plan.need(self.level, True)
        self.voters = plan.near if self.log.is_local else plan.everywhere
        self.term, self.complete, self.lease_ms, self.resent = term, 0, 0, {}
        self.is_draining, self.is_recovering = False, bool(tail) or not all([
            self.need.met(1 << plan.mine | 1 << position) for position in range(plan.count)
            if self.voters >> position & 1 and position != plan.mine])
        if self.is_recovering:
            try:
                entry = self.append(split_versions(tail) if tail else [], tail, 0)
            except StoreError:
                self.term = 0
                raise
            entry.send()

    def establish(self):
        """Complete an entry in this term, then resign. Raises StoreError."""
        self.is_draining = True
        try:
            if not self.complete and not self.queue:
                self.append([], b"", 0).send()
        finally:
            self.advance()

    def drain(self):
        """Begin no more commands, and resign when the entries in flight have ended."""
        self.is_draining = True
        self.advance()

    def resign(self):
        self.notices[self.log.group] = self.plan, self.term, self.complete
        self.term = self.lease_ms = 0

    # -- for commands -------------------------------------------------------------------------

    cpdef bint is_ready(self) noexcept:
        """Return whether a command may begin."""
        return (self.term != 0 and not self.is_draining and not self.is_recovering
                and self.queued_bytes <= WINDOW_BYTES)

    cpdef bint holds_lease(self) except -1:
        """Return whether it is certain that no other node has been elected."""
        return self.env.steady_ms() < self.lease_ms

    cdef bint accepts(self, uint64_t term, Py_ssize_t size) noexcept:
        """Return whether a command that began in a term may propose an entry of this size."""
        return (term == self.term == self.log.promised
                and self.queued_bytes + size <= ENTRY_BYTES_MAX + WINDOW_BYTES)

    cdef State staged_state(self, bytes key):
        """Return what the entries in flight have written to a stored key, or None."""
        cdef Version version = self.staged.get(key)
        cdef Row row
        if version is None:
            return None
        version.lend(&row)
        return state_of(&row)

    cdef int propose(self, list changes, bytes body, int level, uint32_t timeout_ms,
                     Proposer proposer) except -1:
        """Commit Versions as one; `body` is their encoding. The proposer is told when the replicas that
        `level` asks for have applied them. Raises StoreError, and nothing is done then."""
        cdef Entry entry = self.append(changes, body, timeout_ms)
        entry.proposer, entry.level = proposer, level
        return entry.send()

    cdef int confirm(self, Proposer proposer, bint has_read_staged) except -1:
        """Tell a proposer that has only read when all that it read is complete, and known to have been the
        newest. Raises StoreError."""
        cdef Entry entry
        if not self.holds_lease():
            entry = self.append([], b"", 0)
            entry.add_reader(proposer)
            return entry.send()
        if not has_read_staged or not self.queue:
            return proposer.decided(COMMITTED, None)
        return (<Entry>self.queue[-1]).add_reader(proposer)

    # -- the entries in flight ----------------------------------------------------------------

    cdef Entry append(self, list changes, bytes body, uint32_t timeout_ms):
        """Log and stage an entry here. Its time-out is never below the configured one, because a failure
        affects all later entries. Raises StoreError."""
        cdef Entry entry = Entry.__new__(Entry)
        cdef Version change
        cdef Request request = self.writes.make(self.plan, ENTRY_SINK, self.level, max(
            timeout_ms, self.roster.defaults.write_timeout_ms))
        request.course, request.changes, request.is_logged, request.flags = entry, changes, True, STRICT
        request.hlc, request.tally.need = greatest_hlc(changes), self.need
        request.key = (<Version>changes[0]).key if changes else (
            self.plan.partition << self.roster.slot_shift).to_bytes(2, "big")
        entry.leader, entry.request, entry.body = self, request, body
        entry.plan, entry.need, entry.voters = self.plan, self.need, self.voters
        entry.term, entry.index = self.term, self.complete + len(self.queue) + 1
        entry.began_ms, entry.frame = self.env.steady_ms(), entry.encode(True)
        try:
            self.log.append(self.term, entry.index, self.plan.since, entry.frame if changes else None)
        except StoreError:
            entry.is_complete = True
            self.writes.requests.forget(request)
            raise
        for change in changes:
            self.staged[change.key] = self.writes.replica.staged[change.key] = change
        self.writes.count(request, 1)
        self.writes.begun += bool(changes)
        self.queue.append(entry)
        self.queued_bytes += len(body)
        return entry

    cdef int advance(self) except -1:
        """Answer the proposers of all entries that have ended and have none before them."""
        cdef Entry entry
        while self.queue and (<Entry>self.queue[0]).request.result != OPEN:
            if (<Entry>self.queue[0]).request.result != SUCCESS:
                self.fail()
                break
            entry = self.queue.pop(0)
            self.complete, self.is_recovering = entry.index, False
            self.unstage(entry)
            self.log.trim(self.term, self.complete)
            if not self.queue:
                self.notices[self.log.group] = None
            entry.check_level()
            entry.tell_readers(COMMITTED)
        if self.is_draining and self.term and not self.queue:
            self.resign()
        if self.is_awaited:
            self.election.proceed()
        return 0

    cdef int unstage(self, Entry entry) except -1:
        cdef Version change
        cdef dict everywhere = self.writes.replica.staged
        self.queued_bytes -= len(entry.body)
        for change in entry.request.changes:
            if self.staged.get(change.key) is change:
                del self.staged[change.key]
            if everywhere.get(change.key) is change:
                del everywhere[change.key]
        entry.is_complete, entry.body, entry.frame, entry.log_frame = True, None, None, None
        return 0

    cdef int fail(self) except -1:
        """Step down, because the oldest entry has failed."""
        cdef Entry entry, first = self.queue[0]
        cdef list entries = list(self.queue)
        cdef Outcome result = UNKNOWN
        error = as_failure(first.request.text)
        if not first.exposed and not first.is_chosen and not self.is_recovering:
            try:
                self.log.retract(self.term, first.index)
                result = DEPOSED if first.met_higher_term else REFUSED
            except StoreError:
                error = LEADER_LOST
        elif not error.is_open:
            error = LEADER_LOST
        self.queue.clear()
        self.resign()
        for entry in entries:
            self.unstage(entry)
        for entry in entries:
            entry.tell(result, None if result == DEPOSED else error)
            entry.tell_readers(DEPOSED)
        return 0

    cdef int resend(self, int position, uint64_t index) except -1:
        """Send all entries in flight again to a follower that lacks one before `index`."""
        cdef Entry entry
        if self.resent.get(position, 0) >= index:
            return 0
        for entry in self.queue:
            if entry.is_sent and not entry.logged >> position & 1:
                entry.is_resent, entry.frame, entry.log_frame = True, entry.encode(True), None
                self.resent[position] = entry.index
                if entry.send_to(position) and not entry.is_chosen and not entry.is_over:
                    entry.request.tally.ask(1 << position)
        return 0


cdef class Entry(Course):
    """One entry on its way. Its request counts who has applied it, as that of any write does."""

    cdef bint is_applying(self) noexcept:
        """Return whether it is chosen and has versions, so that its request is a write from here on."""
        return self.is_chosen and len(self.request.changes) != 0

    cdef int add_reader(self, Proposer proposer) except -1:
        self.readers = self.readers or []
        self.readers.append(proposer)
        return 0

    cdef int tell_readers(self, Outcome result) except -1:
        cdef Proposer reader
        cdef list readers = self.readers
        self.readers = None
        if readers is not None:
            for reader in readers:
                reader.decided(result, None)
        return 0

    cdef bytes encode(self, bint at_once):
        cdef Header header
        cdef Request request = self.request
        zero(&header)
        header.request, header.sent_hlc, header.hlc = request.id, self.leader.env.clock.last, request.hlc
        header.actor, header.annotation, header.deadline_ms = self.term, self.index, self.leader.complete
        header.since = self.plan.since
        header.flags = <uint8_t>(AT_ONCE * at_once | LOCAL_LOG * self.leader.log.is_local)
        return make_frame(APPEND, &header, PyBytes_AS_STRING(request.key), 2,
                          PyBytes_AS_STRING(self.body), PyBytes_GET_SIZE(self.body))

    cdef int send(self) except -1:
        """Send it to the followers. They count the leader's copy, so with `appendfsync always` that is
        synced first.

        Followers that have stopped answering are left out if the others suffice: an entry that they may have
        logged could not be taken back."""
        cdef Tally tally = self.request.tally
        cdef uint32_t mine = 1 << self.plan.mine, asked = 0
        cdef int position
        if self.leader.roster.defaults.wait_for_sync and not tally.acks:
            tally.ask(mine)
            return self.leader.writes.commits.add(self.request)
        tally.begin()
        self.is_sent, self.logged, self.counted = True, mine, mine if self.leader.log.may_vote else 0
        for position in range(self.plan.count):
            asked |= self.leader.roster.is_responsive(self.plan.members[position]) << position
        if not self.need.met(asked & ~mine | self.counted):
            asked = self.voters
        for position in range(self.plan.count):
            if (asked & self.voters & ~mine) >> position & 1 and self.send_to(position):
                tally.ask(1 << position)
        return self.judge(self.request)

    cdef bint send_to(self, int position) except -1:
        cdef Roster roster = self.leader.roster
        cdef int member = self.plan.members[position]
        cdef bint at_once = self.need.met(self.counted | 1 << position)
        if not at_once and self.log_frame is None:
            self.log_frame = self.encode(False)
        if not roster.alive[member] or not roster.env.send(member, self.frame if at_once else self.log_frame):
            return False
        roster.silence.asked(member, roster.env.monotonic_ms)
        self.exposed |= 1 << position
        return True

    cdef int receive(self, Request request, int position, const Frame* frame) except -1:
        if frame.kind == APPENDED:
            if frame.body_bytes and not self.is_chosen and request.result == OPEN:
                request.text = complaint_in(frame)
            return self.receive_unapplied(position, frame.header.status, frame.header.flags & MAY_HAVE)
        if frame.kind != ACKNOWLEDGE or not request.changes:
            return 0
        if not self.is_chosen:             # the follower has applied it at once
            if request.result != OPEN or not self.exposed >> position & 1:
                return 0
            self.logged |= 1 << position
            self.choose()
        if not request.cold and request.plan.since == frame.header.since:
            self.leader.writes.receive(request, position, frame)
        return self.check_level()

    cdef int receive_unapplied(self, int position, int status, bint may_have) except -1:
        """Take the answer of a follower that has only logged the entry, or not even that."""
        cdef Request request = self.request
        cdef Leader leader = self.leader
        cdef uint32_t bit = 1 << position
        if not self.is_sent or not self.voters & bit:
            return 0
        if status == GAP and not self.is_complete:
            return leader.resend(position, self.index)
        if status == LOGGED or status == UNCOUNTED:
            self.logged |= bit
            self.counted |= bit if status == LOGGED else 0
            self.exposed |= bit
        elif not may_have and not self.logged & bit and (status == HIGHER_TERM or not self.is_resent):
            self.exposed &= ~bit
        self.met_higher_term |= status == HIGHER_TERM
        if request.tally.open & bit:
            request.tally.lose(bit)
            if self.is_applying() and not request.cold:
                leader.writes.send_to(request, bit, False)
        self.judge(request)
        if status == HIGHER_TERM and leader.term == self.term:
            leader.drain()                 # only a new term brings this follower back
        return 0

    cdef int judge(self, Request request) except -1:
        cdef Tally tally = request.tally
        cdef Writes writes = self.leader.writes
        if self.is_over:
            return 0
        if self.is_applying():
            if not request.cold:
                writes.judge(request)
            return self.check_level()
        if request.result != OPEN:
            return writes.requests.forget(request) if tally.over() else 0
        if not self.is_sent:
            if self.is_complete or tally.refused:
                tally.open = 0
                return writes.requests.finish(request, NO_QUORUM, refusal(f"MISCONF {request.text}"))
            return self.send() if tally.acks else 0
        if self.need.met(self.counted) or self.logged == self.voters:
            return self.choose()
        if tally.open:
            return 0
        tally.acks, request.touched = self.logged, self.exposed
        failure = outcome.no_quorum(request, True)
        return writes.requests.finish(request, NO_QUORUM, failure if self.exposed else refusal(failure))

    cdef int choose(self) except -1:
        cdef Leader leader = self.leader
        self.is_chosen = True
        if leader.term == self.term:
            leader.lease_ms = max(leader.lease_ms, self.began_ms + HELD_MS)
        if not self.request.changes:
            return leader.writes.requests.finish(self.request, SUCCESS, None)
        self.request.touched = self.exposed
        return leader.writes.apply_chosen(self.request)

    cdef int check_level(self) except -1:
        """Tell the proposer of a complete entry once its own level is met, which may be above a majority."""
        cdef Request request = self.request
        cdef Need need
        if self.proposer is not None and self.is_complete:
            if self.level == self.leader.level or self.level == SERIAL:
                return self.tell(COMMITTED, None)
            try:
                need = request.plan.need(self.level, True)
            except levels.BadLevel:        # the partition has fewer replicas now
                need = request.tally.need
            if need.met(request.tally.acks):
                return self.tell(COMMITTED, None)
            if self.is_over or not need.possible(request.tally.acks, request.tally.open):
                request.tally.need = need
                if self.leader.env.monotonic_ms >= request.expires_ms:
                    return self.tell(UNKNOWN, outcome.timed_out(request, True))
                return self.tell(UNKNOWN, outcome.no_quorum(request, True))
        if self.is_over and self.is_complete:
            self.request = None            # the garbage collector does not see a request's reference to it
        return 0

    cdef int tell(self, Outcome result, object error) except -1:
        cdef Proposer proposer = self.proposer
        self.proposer = None
        self.check_level()
        return 0 if proposer is None else proposer.decided(result, error)

    cdef int begin_again(self, Request request) except -1:
        return self.leader.writes.begin_again(request)

    cdef object give_up(self, Request request):
        if not self.is_chosen:
            request.tally.acks = self.logged
        return outcome.timed_out(request, True)

    cdef int ended(self, Request request) except -1:
        self.is_over = True
        if self.is_applying():
            self.leader.writes.ended(request)
        elif request.is_counted:
            self.leader.writes.count(request, -1)
        return self.check_level()
