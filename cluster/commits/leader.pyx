"""The leader of a commit log: it runs commands at once, and stages their effects until a majority has them.

    run a command -> log its versions as one entry -> APPEND to the followers -> chosen -> apply -> complete

Until an entry is chosen its versions are only *staged*: the leader's next commands see them, and nothing else
does. So a replica's data holds only chosen entries, and repair may copy it in any order. A chosen entry is
applied like any other write (requests/writes.pyx), which brings hints, read leases and moves along. Where the
leader and one follower are a majority, that follower applies the entry as it logs it, and a command takes one
round trip; otherwise it takes two, and the second only names the entry (chosen_entries.pyx).

Many entries are in flight. A follower logs them without gaps, so an entry is chosen only after all before
it, and proposers are answered in order. The entries that one batch of commands makes in the logs of several
partitions share a frame and a record of the store (entries.pyx).

With `appendfsync always` a copy counts when it is synced. An entry leaves while the leader syncs its own, so
all syncs run side by side (waiting_frames.py). Applying it waits for no second sync, since the logs have it.
So a complete entry stays in all logs until it is *durable*, when a majority has synced its data, too. A
replica that loses that data finds the entry at its start (unapplied.py).

An entry may flush a whole database (storage/flush_records.pxd). No command runs while that is in flight, so
the next one finds the database empty in the store, with its scans and large collections.

If an entry fails, the leader steps down, and the next election decides what becomes of the entries in flight.
If every follower has refused the entry, the leader erases it instead, and its command can run again.

A follower that logs an entry votes for nobody else for the time that its answer states. While a majority has
granted that lease, a command that only reads needs no entry.

Sources: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014; Liskov and
Cowling, "Viewstamped Replication Revisited", 2012.
"""

from functools import partial

from cluster.bus.deadline cimport Deadline, Waits
from cluster.bus.headers cimport AppendedHeader
from cluster.bus.results cimport NO_QUORUM, OPEN, SUCCESS
from cluster.bus.waits cimport FOR_FSYNC, THIS_NODE, charge, swap_ending
from cluster.bus.wire cimport (
    ACKNOWLEDGE, APPEND, APPENDED, APPLIED, APPLY, AT_ONCE, GAP, HIGHER_TERM, LOCAL_LOG, LOGGED, MAY_HAVE,
    NOTHING, RECOVERED, STORED, STRICT, UNCOUNTED, Frame, Header, complaint_in, make_frame, zero,
    AFTER_NOTE, BEFORE_SYNC, HEARD, SYNC_NOTE, WANTS_HEARD, WORKING,
)
from cluster.centre_relay.fanout cimport ask_replicas
from cluster.commits.entries cimport BodyWriter, new_writer
from cluster.commits.patched_entries cimport (
    LongValue, find_patch, is_changed_value, is_long, long_values, patched_body)
from cluster.leases.grants cimport held_ms, length_in
from cluster.placement.keys cimport DATABASE_AT, WHOLE, owner_of
from cluster.quorum.need cimport bits
from cluster.quorum.tally cimport Tally
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.request cimport Sink
from cluster.requests.spares cimport Spares
from cluster.requests.write cimport LOGGED_STAMP, PERHAPS_STORED
from cluster.storage.flush_records cimport flushed_database, is_flush_key
from cluster.storage.store cimport Store
from cluster.versions.row cimport Row
from cluster.versions.state cimport state_of
from libc.stdint cimport uint8_t

from cluster.bus.wire import BadFrame
from cluster.commits.votes import Role
from cluster.errors import StoreError
from cluster.quorum import levels, outcome
from cluster.quorum.failure import Failure, as_failure, refusal
from cluster.timing import timers

cdef int SERIAL = levels.SERIAL
cdef enum:
    WHOLE_MS = 50              # after a GAP, for the follower to get the bases of later patches
    WINDOW_BYTES = 3 << 20     # no command begins while more is in flight: a vote carries it in one frame
    EARLY_BYTES_MAX = 1 << 20  # longer entries are complete only when durable, so that votes stay that short

LEADER_LOST = Failure("NOQUORUM the leader of this key lost its majority while the command was in flight; "
                      "the write may still take effect")


cdef struct Followers:         # positions in the plan of a frame's first entry
    uint32_t asked
    uint32_t applying          # each makes a majority with the leader, and applies the entries by itself
    uint32_t urgent            # the one whose frames may not wait, or 0 for all


cdef class Proposer:
    """A command that waits for the log."""

    cdef int decided(self, Leader leader, Outcome result, object error) except -1:
        """Hear the outcome in a leader's log, once. `error` is None for COMMITTED and DEPOSED."""
        raise NotImplementedError

    def is_upkeep(self):
        """Return whether the reserve of full disks may take its entry (full_disks.py)."""
        return False


cdef class EntrySink(Sink):
    cdef int done(self, Request request) except -1:
        if type(request.course) is not Entry:          # only after a broken invariant
            return 0
        return (<Entry>request.course).leader.advance()


cdef Sink ENTRY_SINK = EntrySink()


cdef class Leader:
    """This node's part in one group, in whichever `role` and term. As the leader it notes in `notices` what
    the followers have to be told: {group: None for its progress, or (plan, term, complete index, whether no
    entry is left) if it has resigned}."""

    def __init__(self, Writes writes, Settled settled, ReplicaLog log, int level, dict notices):
        self.settled = settled
        self.writes, self.env, self.roster = writes, writes.env, writes.roster
        self.log, self.level, self.notices = log, level, notices
        self.queue, self.staged, self.unsynced = [], {}, []
        writes.replica.staged[log.group] = self.staged

    @property
    def role(self):
        if self.leads():
            return Role.LEADER
        return Role.CANDIDATE if self.election.term else Role.FOLLOWER

    cdef bint leads(self) noexcept:
        return self.term != 0

    # -- for the election ---------------------------------------------------------------------

    def begin(self, Plan plan, uint64_t term, list tail, bint needs_own_vote=True):
        """Lead in a term. The `tail`, the Versions of the most advanced log among the voters, becomes its
        first entry, and no command runs before that is complete.

        Where a majority takes several followers, an empty entry comes first even without a tail: a rival
        candidate could otherwise leave a command logged by too few, and its outcome unknown. Unless it
        `needs_own_vote`, entries leave before its promise is synced. Raises StoreError."""
        if term != self.log.promised or self.queue:
            self.env.halt(f"log {self.log.group} has promised term {self.log.promised}, and its leader "
                          f"begins term {term} with {len(self.queue)} entries in flight")
        self.plan, self.need = plan, plan.need(self.level, True)
        self.voters = plan.near if self.log.is_local else plan.everywhere
        self.term, self.complete, self.lease_ms, self.resent = term, 0, 0, {}
        self.durable, self.has_hurried = 0, False
        self.awaits_promise = self.roster.defaults.wait_for_sync and needs_own_vote
        if self.awaits_promise:
            self.writes.commits.after_sync(partial(self.promise_is_synced, term))
        self.is_draining, self.is_recovering = False, bool(tail) or not all([
            self.need.met(1 << plan.mine | 1 << position) for position in range(plan.count)
            if self.voters >> position & 1 and position != plan.mine])
        if self.is_recovering:
            try:
                propose([self.new_entry(tail)], self.level, 0, None)
            except StoreError:
                self.term = 0
                raise
            if len(tail) > 1:
                self.tie([change.key for change in tail if change.key[DATABASE_AT] < WHOLE])

    def promise_is_synced(self, uint64_t term, failure):
        """Until now a power cut could have taken this node's own vote, so no entry could leave."""
        if term == self.term:
            self.awaits_promise = failure is not None
            self.is_draining |= failure is not None
            self.advance()

    def establish(self):
        """Complete an entry in this term, then resign. Raises StoreError."""
        self.is_draining = True
        try:
            if not self.complete and not self.queue:
                propose([self.new_entry([])], self.level, 0, None)
        finally:
            self.advance()

    def propose_empty(self):
        """Propose an empty entry, unless entries are in flight or commands must wait. Raises StoreError."""
        if self.is_ready() and not self.queue:
            propose([self.new_entry([])], self.level, 0, None)

    def drain(self):
        """Begin no more commands, and resign when the entries in flight have ended."""
        self.is_draining = True
        self.advance()

    def resign(self):
        self.log.note_resigned(self.term, self.log.count == 0)
        self.notices[self.log.group] = self.plan, self.term, self.durable, self.log.count == 0
        self.term = self.lease_ms = self.has_notice = 0
        cdef Entry entry
        while self.unsynced:
            entry = self.unsynced.pop()
            entry.check_level()

    # -- for commands -------------------------------------------------------------------------

    cpdef bint is_ready(self) noexcept:
        """Return whether a command may begin."""
        return (self.leads() and not self.is_draining and not self.is_recovering and self.flush is None
                and self.queued_bytes <= WINDOW_BYTES and self.env.broken_invariant is None
                and not self.awaits_promise and not (self.is_awaited and self.election.pauses))

    def is_window_full(self):
        """Return whether so much is in flight that commands wait for that alone."""
        return self.queued_bytes > WINDOW_BYTES

    cdef bint may_share(self) noexcept:
        """Return whether its next entry may be proposed together with those of other logs. Its log then needs
        no write of its own to accept the entry, and counts like theirs."""
        return self.is_ready() and self.log.accepted == self.term and self.log.may_vote

    cpdef bint holds_lease(self) except -1:
        """Return whether it is certain that no other node has been elected."""
        return self.env.steady_ms() < self.lease_ms and self.env.broken_invariant is None

    cdef bint accepts(self, uint64_t term, Py_ssize_t size) noexcept:
        """Return whether a command that began in a term may propose an entry of this size."""
        return (term == self.term == self.log.promised and self.env.broken_invariant is None
                and self.queued_bytes + size <= ENTRY_BYTES_MAX + WINDOW_BYTES)

    cdef State staged_state(self, bytes key):
        """Return what the entries in flight have written to a stored key, or None."""
        cdef Version version = self.staged.get(key)
        cdef Row row
        if version is None:
            return None
        version.lend(&row)
        return state_of(&row)

    cdef Entry last_write_of(self, dict keys):
        """Return the last entry in flight that writes one of these stored keys and is no pop, or None."""
        cdef Entry entry
        cdef Version change
        if not self.staged.keys().isdisjoint(keys):
            for entry in reversed(self.queue):
                for change in () if entry.is_pop else entry.changes:
                    if change.key in keys:
                        return entry
        return None

    cdef Entry new_entry(self, list changes):
        """Return an entry of the current term, for `propose`."""
        cdef Entry entry = Entry.__new__(Entry)
        entry.leader, entry.changes = self, changes
        entry.plan, entry.need, entry.voters = self.plan, self.need, self.voters
        entry.head.group, entry.head.term, entry.head.since = self.log.group, self.term, self.plan.since
        return entry

    cdef int confirm(self, Proposer proposer, bint has_read_staged) except -1:
        """Tell a proposer that has only read when all that it read is complete, and known to have been the
        newest. Raises StoreError."""
        cdef Entry entry
        if not self.holds_lease():
            entry = self.new_entry([])
            entry.add_reader(proposer)
            entry.wants_heard = overlaps_syncs(self) and not (has_read_staged and self.queue)
            return propose([entry], self.level, 0, None)
        if not has_read_staged or not self.queue:
            return proposer.decided(self, COMMITTED, None)
        return (<Entry>self.queue[-1]).add_reader(proposer)

    def tie(self, keys):
        """Send plain writes of these stored keys through the log until the entries in flight have ended
        (atomic/ties.pyx)."""
        if not self.queue or self.log.is_local:
            return
        cdef Entry last = self.queue[-1]
        last.tied_keys = last.tied_keys or []
        last.tied_keys.extend(keys)
        self.writes.replica.tied.update(dict.fromkeys(keys, last))

    # -- the entries in flight ----------------------------------------------------------------

    cdef int make_request(self, Entry entry, uint32_t timeout_ms) except -1:
        """Give an entry the next index, and its request. The time-out is never below the configured one,
        because a failure affects all later entries."""
        cdef Version change
        cdef Write request = self.writes.make(self.plan, ENTRY_SINK, self.level, max(
            timeout_ms, self.roster.defaults.write_timeout_ms))
        request.course, request.changes = entry, entry.changes
        request.owner, request.flags = LOGGED_STAMP, STRICT
        request.tally.need = self.need
        request.key = (<Version>entry.changes[0]).key if entry.changes else (
            self.plan.partition << self.roster.slot_shift).to_bytes(2, "big")
        for change in entry.changes:
            request.hlc = max(request.hlc, change.hlc)
            entry.size += len(change.key) + len(change.value) + VERSION_BYTES
        entry.proposed_hlc = self.env.clock.last
        entry.request, entry.head.index = request, self.complete + len(self.queue) + 1
        return 0

    cdef int stage(self, Entry entry) except -1:
        cdef Version change
        for change in entry.changes:
            if change.subkey is not None:
                break
            self.staged[change.key] = change
            entry.staged_count += 1
        if flush_records_in(entry, self.is_recovering):
            self.flush = entry
        self.writes.replica.staged_entries += 1
        self.writes.count(entry.request, 1)
        self.writes.begun += entry.size != 0
        self.queue.append(entry)
        self.queued_bytes += entry.size
        return 0

    cdef int advance(self) except -1:
        """Answer the proposers of all entries that have ended and have none before them."""
        cdef Entry entry
        while self.queue and (<Entry>self.queue[0]).request.result != OPEN:
            if (<Entry>self.queue[0]).request.result != SUCCESS:
                self.fail()
                break
            entry = self.queue.pop(0)
            entry.check_durable()
            if entry.phase != CHOSEN or entry.head.index != self.complete + 1:
                self.env.halt(f"entry {entry.head.index} of log {self.log.group} completes in phase "
                              f"{<int>entry.phase}, after entry {self.complete}")
            if self.is_recovering:
                self.writes.replica.note_recovered([change.key for change in entry.changes])
            entry.phase, self.complete, self.is_recovering = COMPLETE, entry.head.index, False
            self.unstage(entry)
            self.check_drained()
            self.retire(entry)
            if not self.log.is_local:
                self.settled.note_complete(entry.plan, entry.proposed_hlc, has_spread_key(entry.changes))
            if self.queue and (<Entry>self.queue[0]).lacking:
                self.resend_oldest()
            entry.check_level()
            entry.tell_readers(COMMITTED)
        if self.is_draining and self.leads() and not self.queue:
            self.resign_when_done()
        if self.is_awaited:
            self.election.proceed()
        return 0

    cdef int retire(self, Entry complete) except -1:
        """Take the next entry that is complete, or None, and let the durable ones leave the log. One that
        will never be durable ends the term, and the next leader commits it again."""
        cdef Entry entry
        if complete is not None and (self.unsynced or not complete.is_durable):
            self.unsynced.append(complete)
        elif complete is not None:
            self.durable = complete.head.index
        while self.unsynced and (<Entry>self.unsynced[0]).is_durable:
            entry = self.unsynced.pop(0)
            self.durable = entry.head.index
            entry.check_level()
        self.is_draining |= bool(self.unsynced) and (<Entry>self.unsynced[0]).is_over
        self.log.trim(self.term, self.durable)
        if not self.queue and not self.has_notice:
            self.notices[self.log.group], self.has_notice = None, True
        return 0

    cdef int resign_when_done(self) except -1:
        """Resign once the complete entries are durable, since the term could not be closed before."""
        if not self.unsynced or (<Entry>self.unsynced[0]).is_over:
            self.resign()
        elif not self.has_hurried:
            self.has_hurried = True
            self.writes.commits.hurry()
            send_note(self, self.plan, 0, self.voters, 0)
        return 0

    cdef int unstage(self, Entry entry) except -1:
        cdef Version change
        cdef Py_ssize_t at
        self.writes.replica.staged_entries -= 1
        self.queued_bytes -= entry.size
        for at in range(entry.staged_count):
            change = entry.changes[at]
            later = self.staged.pop(change.key, change)
            if later is not change:
                self.staged[change.key] = later
        for key in entry.tied_keys or ():
            if self.writes.replica.tied.get(key) is entry:
                del self.writes.replica.tied[key]
        return self.end_flush(entry) if entry is self.flush else 0

    cdef int check_drained(self) except -1:
        if not self.queue and (self.staged or self.queued_bytes):
            self.env.halt(f"log {self.log.group} has no entry in flight, but {len(self.staged)} staged keys "
                          f"and {self.queued_bytes} queued bytes")
        return 0

    cdef int end_flush(self, Entry entry) except -1:
        """Let commands run again. Those that have read keys of the database read them anew. The members
        without a replica hear of the flush, too, because nodes compare all their sweeps (leases/gaps.pyx)."""
        cdef Version record
        cdef Coordinator coordinator = self.election.coordinator
        self.flush = None
        for record in flush_records_in(entry, True):
            database = flushed_database(record.key)
            coordinator.sweeps.holds.note_flush(database)
            if entry.phase >= CHOSEN:
                coordinator.sweeps.announce(database, record.hlc, record.actor, entry.plan)
        return 0

    cdef int fail(self) except -1:
        """Step down, because the oldest entry has failed."""
        cdef Entry entry, first = self.queue[0]
        cdef list entries = list(self.queue)
        cdef Outcome result = UNKNOWN
        error = as_failure(first.request.text)
        if not first.exposed and first.phase < CHOSEN and not self.is_recovering:
            try:
                self.log.retract(self.term, first.head.index)
                result = DEPOSED if first.met_higher_term else REFUSED
            except StoreError:
                error = LEADER_LOST
        elif not error.is_open:
            error = LEADER_LOST
        if result == UNKNOWN:              # the next leader may commit what reads under the lease would miss
            self.writes.leases.holder.drop(self.log.partition)
        self.queue.clear()
        self.resign()
        for entry in entries:
            entry.is_abandoned = True
            self.unstage(entry)
        self.check_drained()
        if self.roster.defaults.wait_for_sync and (result == DEPOSED or error.definite):
            defer_until_synced(self, entries, result, None if result == DEPOSED else error)
        for entry in entries:
            entry.tell(result, None if result == DEPOSED else error)
            entry.tell_readers(DEPOSED)
        return 0

    cdef int resend(self, int position, uint64_t index) except -1:
        """Send all entries in flight again to a follower that lacks one before `index` or a base. That is
        done once: an entry that meets a gap again waits until it is the oldest."""
        cdef Entry entry
        if self.resent.get(position, 0) >= index:
            return self.resend_oldest()
        self.resend_unsynced(position)
        for entry in self.queue:
            if entry.phase >= SENT and not entry.logged >> position & 1:
                self.resent[position] = entry.head.index
                entry.send_again(position)
        return 0

    cdef int resend_oldest(self) except -1:
        """Send the oldest entry again to the followers that have met a gap before it. All earlier entries are
        complete now, so they meet none this time, and no entry waits for an answer that cannot come."""
        cdef Entry entry = self.queue[0]
        cdef int position
        for position in range(entry.plan.count):
            if (entry.lacking & ~entry.logged) >> position & 1:
                self.resend_unsynced(position)
                entry.send_again(position)
        return 0

    cdef int resend_unsynced(self, int position) except -1:
        cdef Entry entry
        for entry in self.unsynced:
            if not entry.logged >> position & 1:
                entry.send_again(position)
        return 0


cdef class Entry(Course):
    """One entry on its way. Its request counts who has applied it, as that of any write does."""

    @property
    def own_actor(self):
        """Named when a plain write of its `tied_keys` is turned down, as for a pin."""
        return self.leader.roster.actor

    @property
    def has_ended(self):
        return not self.is_in_flight()

    cdef bint is_in_flight(self) noexcept:
        return self.phase != COMPLETE and not self.is_abandoned

    cdef bint is_applying(self) noexcept:
        """Return whether it is chosen and has versions, so that its request is a write from here on."""
        return self.phase >= CHOSEN and self.size != 0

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
                reader.decided(self.leader, result, None)
        return 0

    cdef int receive(self, Request any_request, int position, const Frame* frame) except -1:
        cdef Write request = <Write>any_request
        cdef Frame acknowledgement
        cdef uint64_t granted_ms = length_in(
            (<const AppendedHeader*>&frame.header).granted_ms if frame.kind == APPENDED else 0)
        self.granted_ms = min(self.granted_ms or granted_ms, granted_ms)
        if frame.kind == APPENDED and frame.header.status == HEARD:
            return self.receive_heard(position)
        if frame.kind == APPENDED and frame.header.status != STORED:
            if frame.body_bytes and self.phase < CHOSEN and request.result == OPEN:
                request.text = complaint_in(frame)
            return self.receive_unapplied(position, frame.header.status, frame.header.flags & MAY_HAVE)
        if frame.kind == APPENDED:
            acknowledgement = frame[0]
            acknowledgement.kind, acknowledgement.header.status = ACKNOWLEDGE, APPLIED
            acknowledgement.header.hlc, frame = request.hlc, &acknowledgement
        if frame.kind != ACKNOWLEDGE or not self.size:
            return 0
        if frame.header.status == WORKING:
            if self.is_applying() and not request.is_blocked():
                self.leader.writes.receive(request, position, frame)
            return 0
        if frame.header.status == NOTHING:
            return send_body(self, position)
        if self.phase < CHOSEN:            # the follower has applied it at once
            if request.result != OPEN or not self.exposed >> position & 1:
                return 0
            if not self.need.met(self.logged | 1 << position):
                raise BadFrame("an entry is said to be applied, although no majority has logged it")
            self.logged |= 1 << position
            self.choose()
        if not request.is_blocked() and request.plan.since == frame.header.since:
            if frame.header.flags & BEFORE_SYNC:
                request.tally.unsynced |= request.tally.open & 1 << position
            self.leader.writes.receive(request, position, frame)
        self.check_durable()
        return self.check_level()

    cdef int receive_heard(self, int position) except -1:
        """A majority that has heard of the entry has elected nobody else, so its read waits for no disk."""
        self.heard |= 1 << position | self.leader.log.may_vote << self.plan.mine
        if self.wants_heard and self.readers and self.need.met(self.heard):
            self.wants_heard = False
            self.extend_lease()
            (<Proposer>self.readers.pop(0)).decided(self.leader, COMMITTED, None)
        return 0

    cdef int receive_unapplied(self, int position, int status, bint may_have) except -1:
        """Take the answer of a follower that has only logged the entry, or not even that."""
        cdef Write request = self.request
        cdef Leader leader = self.leader
        cdef uint32_t bit = 1 << position
        if self.phase == STAGED or not self.voters & bit:
            return 0
        if status == GAP:
            leader.whole_until_ms = max(leader.whole_until_ms, end_of_whole_ms(self, position))
            if self.is_in_flight():
                self.lacking |= bit
                return leader.resend(position, self.head.index)
        if status == LOGGED or status == UNCOUNTED:
            self.logged |= bit
            self.keeping |= bit
            self.counted |= bit if status == LOGGED else 0
            self.exposed |= bit
        elif not may_have and not self.logged & bit and (status == HIGHER_TERM or not self.is_resent):
            self.exposed &= ~bit
        self.met_higher_term |= status == HIGHER_TERM
        if request.tally.open & bit:
            request.tally.lose(bit)
            if self.is_applying() and not request.is_blocked():
                leader.writes.send_to(request, bit)
        self.judge(request)
        if status == HIGHER_TERM and leader.term == self.head.term:
            leader.drain()                 # only a new term brings this follower back
        return 0

    cdef int judge(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        cdef Tally tally = request.tally
        cdef Writes writes = self.leader.writes
        if self.is_over:
            return 0
        if self.is_applying():
            if not request.is_blocked():
                writes.judge(request)
            self.check_durable()
            return self.check_level()
        if request.result != OPEN:
            return writes.requests.forget(request) if tally.over() else 0
        if self.phase == STAGED:
            if self.is_abandoned or tally.refused:
                tally.open = 0
                return writes.requests.finish(request, NO_QUORUM, refusal(f"MISCONF {request.text}"))
            return 0
        if self.need.met(self.counted) or self.logged == self.voters:
            return self.choose()
        if self.logged != self.counted and self.leader.election.are_all(self.plan, self.need, self.logged):
            return self.choose()
        if tally.open:
            return 0
        tally.acks = self.counted
        request.note_sent(self.exposed)
        failure = (outcome.no_quorum(writes.roster, request, True, self.level) if self.exposed
                   else outcome.not_logged(writes.roster, request, self.level))
        return writes.requests.finish(request, NO_QUORUM, failure)

    cdef bint is_unsent(self) except -1:
        return self.phase == STAGED and not self.is_abandoned and self.request.result == OPEN

    cdef int count_own_copy(self) except -1:
        self.logged |= 1 << self.plan.mine
        self.counted |= self.leader.log.may_vote << self.plan.mine
        return 0

    cdef int send_again(self, int position) except -1:
        """Send it to one follower, whole and with the leader's present progress."""
        cdef uint32_t bit = 1 << position
        self.is_resent = True
        self.lacking &= ~bit
        frame = frame_for(self, body_of([self]), AT_ONCE * self.need.met(self.counted | bit))
        if self.leader.roster.ask(self.plan.members[position], frame):
            self.exposed |= bit
            if self.phase < CHOSEN and not self.is_over:
                self.request.tally.ask(bit)
        return 0

    cdef uint32_t send_short(self, Request request, uint32_t positions) except? 0:
        """Name the chosen entry to the followers that have confirmed it, and give its patches to the replicas
        outside its log."""
        cdef Leader leader = self.leader
        cdef uint32_t named = positions & self.keeping, patched = positions & ~self.voters
        if not (named or patched) or request.plan is not self.plan:
            return positions
        if self.phase < CHOSEN or named & ~self.logged:
            leader.env.halt(f"entry {self.head.index} of log {self.head.group} is applied without its body, "
                            f"although it is not chosen, or a follower has not confirmed it")
        self.keeping &= ~named
        if named:
            ask_to_apply(self, named, b"", BEFORE_SYNC * self.is_early)
        if not patched or self.patches is None or leader.env.monotonic_ms < leader.whole_outside_until_ms:
            return positions & ~named
        ask_to_apply(self, patched, with_patches(body_of([self]), [self]), 0)
        self.patches = None
        return positions & ~named & ~patched

    cdef int choose(self) except -1:
        cdef Leader leader = self.leader
        cdef Tally tally = self.request.tally
        cdef uint32_t mine = 1 << self.plan.mine
        if self.phase != SENT or not self.need.met(self.logged):
            leader.env.halt(f"entry {self.head.index} of log {self.head.group} is chosen in phase "
                            f"{<int>self.phase}, when {self.need.counted(self.logged)} of the "
                            f"{self.need.total} replicas that it needs have logged it")
        self.phase = CHOSEN
        self.extend_lease()
        if not self.logged & mine:
            tally.lose(mine)
            leader.writes.commits.lags_until_ms = leader.env.monotonic_ms + timers.LAGGING_SYNC.near_ms
        if not self.size:
            return leader.writes.requests.finish(self.request, SUCCESS, None)
        if self.exposed:
            self.request.expose(PERHAPS_STORED)
        if self.is_early:
            tally.unsynced |= self.logged & mine
        if overlaps_syncs(leader) and leader.env.timers.slowest_ms:
            tally.lose(slow_readers(self))
        return leader.writes.apply_chosen(self.request)

    cdef int extend_lease(self) except -1:
        cdef Leader leader = self.leader
        if leader.term == self.head.term:
            leader.lease_ms = max(leader.lease_ms, self.began_ms + held_ms(length_in(self.granted_ms)))
        return 0

    cdef int check_durable(self) except -1:
        """Tell the leader when a complete entry has become durable, or never will."""
        cdef Leader leader = self.leader
        if self.is_durable or self.request is None or self.request.result != SUCCESS:
            return 0
        cdef Tally tally = self.request.tally
        self.is_durable = not self.is_early or tally.need.met(tally.acks & ~tally.unsynced)
        if self.phase == COMPLETE and leader.term == self.head.term and (self.is_durable or self.is_over):
            leader.retire(None)
            if leader.is_draining:
                leader.advance()
        return 0

    cdef int check_level(self) except -1:
        """Tell the proposer of a complete entry once its own level is met, which may be above a majority."""
        cdef Write request = self.request
        cdef Need need
        if self.proposer is not None and not self.is_in_flight():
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
                roster = self.leader.writes.roster
                if self.leader.env.monotonic_ms >= request.expires_ms:
                    return self.tell(UNKNOWN, outcome.timed_out(roster, request, True, self.level))
                return self.tell(UNKNOWN, outcome.no_quorum(roster, request, True, self.level))
        if self.is_over and not self.is_in_flight() and self not in self.leader.unsynced:
            self.request = None            # the garbage collector does not see a request's reference to it
        return 0

    cdef int tell(self, Outcome result, object error) except -1:
        cdef Proposer proposer = self.proposer
        cdef Deadline deadline = None if self.request is None else self.request.deadline
        self.proposer = None
        self.check_level()
        if proposer is None:
            return 0
        if deadline is None or not deadline.waits.longest[0]:      # it may have waited for an earlier entry
            return proposer.decided(self.leader, result, error)
        cdef Waits* outer = swap_ending(&deadline.waits)
        try:
            return proposer.decided(self.leader, result, error)
        finally:
            swap_ending(outer)

    cdef int begin_again(self, Request request) except -1:
        return self.leader.writes.begin_again(request)

    cdef object give_up(self, Request request):
        if self.phase < CHOSEN:
            request.tally.acks = self.counted
        return outcome.timed_out(self.leader.writes.roster, request, True, self.level)

    cdef int ended(self, Request any_request) except -1:
        cdef Write request = <Write>any_request
        self.is_over = True
        if self.is_applying():
            self.leader.writes.ended(request)
        else:
            self.leader.writes.stop_counting(request)
        self.check_durable()
        return self.check_level()


cdef int defer_until_synced(Leader leader, list entries, Outcome result, object error) except -1:
    """Take over the proposers of erased entries. With `appendfsync always` a replica keeps its vote after a
    power failure, and that could bring the entries back. After a failed sync it has no vote."""
    cdef Entry entry
    cdef list proposers = []
    for entry in entries:
        if entry.size and entry.proposer is not None:
            proposers.append(entry.proposer)
            entry.proposer = None
    if proposers:
        leader.writes.commits.after_sync(partial(tell_erased, leader, proposers, result, error))
    return 0


def tell_erased(Leader leader, list proposers, Outcome result, error, _failure):
    cdef Proposer proposer
    for proposer in proposers:
        proposer.decided(leader, result, error)


cdef int propose(list entries, int level, uint32_t timeout_ms, Proposer proposer) except -1:
    """Log, stage and send new entries. The proposer, if any, is told of each when the replicas that `level`
    asks for have applied it. Several entries are not empty and ascend by group, and their leaders `may_share`
    and have the same replicas. Raises StoreError, and nothing is done then."""
    cdef Entry entry, first = entries[0]
    cdef Leader leader = first.leader
    cdef uint64_t now_ms = leader.env.steady_ms()
    cdef Py_ssize_t versions = 0
    cdef int slot = -1
    for entry in entries:
        entry.leader.make_request(entry, timeout_ms)
        entry.proposer, entry.level, entry.began_ms = proposer, level, now_ms
        versions += len(entry.changes)
    cdef bytes body = body_of(entries)
    try:
        if (leader.log.slots.store.is_full or leader.log.slots.has_full_peers) and versions and (
                not leader.is_recovering):
            leader.election.logs.full_disks.admit(
                first.plan, leader.level, [change for entry in entries for change in entry.changes],
                proposer is not None and proposer.is_upkeep())
        if versions:
            slot = fill_slot(entries, body, versions)
        for entry in entries:
            entry.leader.log.append(&entry.head, slot)
    except StoreError:
        for entry in entries:
            entry.is_abandoned, entry.proposer = True, None
            leader.writes.requests.forget(entry.request)
        raise
    finally:
        if slot >= 0:
            leader.log.slots.release(slot)
    for entry in entries:
        entry.leader.stage(entry)
    if not leader.roster.defaults.wait_for_sync:
        return send(entries, body)
    if overlaps_syncs(leader):
        return send_while_syncing(entries, body)
    for entry in entries:
        entry.request.tally.ask(1 << entry.plan.mine)
    leader.writes.commits.after_sync(partial(send_synced, entries))
    return 0


cdef uint32_t slow_readers(Entry entry) except? 0:
    """Return the followers that read alone, and would apply a chosen entry only after a slow sync. They get
    it once more, as a write, and say at once that they have heard of it (requests/answers.pyx)."""
    cdef uint32_t readers = entry.leader.writes.spares.readers(entry.plan) & ~entry.logged, slow = 0
    cdef int position
    for position in range(entry.plan.count if readers else 0):
        if entry.plan.members[position] in entry.leader.env.timers.sync_times:
            slow |= 1 << position
    return readers & slow


cdef inline bint overlaps_syncs(Leader leader) noexcept:
    """Return whether entries leave before the leader's copy is synced."""
    return leader.roster.defaults.wait_for_sync and leader.roster.defaults.overlaps_syncs and (
        not leader.awaits_promise)


def send_synced(list entries, failure):
    """Send the entries that have waited for the sync of the leader's copy."""
    cdef Entry entry
    cdef list unsent = [entry for entry in entries if entry.is_unsent()]
    for entry in unsent:
        charge(&entry.request.deadline.waits, entry.leader.env, FOR_FSYNC, THIS_NODE)
    if failure is None and len(unsent) == len(entries):
        send(entries, body_of(entries))
        return
    for entry in entries:                  # their requests are not numbered in a row
        if failure is None and entry.is_unsent():
            send([entry], body_of([entry]))
        elif entry.request is not None:
            refuse_own_copy(entry, failure)


def count_synced(list entries, uint32_t waiting, uint32_t urgent, failure):
    """Count the leader's copy of entries that have left, and tell the followers that are `waiting` for it."""
    cdef Entry entry, first = entries[0]
    for entry in entries:
        if failure is not None or entry.is_abandoned or entry.request is None:
            waiting = 0
    if waiting:
        send_note(first.leader, first.plan, first.request.id, waiting, urgent)
    for entry in entries:
        if entry.phase != SENT or entry.is_over:
            continue
        if failure is not None or entry.is_abandoned:
            refuse_own_copy(entry, failure)
            continue
        charge(&entry.request.deadline.waits, entry.leader.env, FOR_FSYNC, THIS_NODE)
        entry.count_own_copy()
        entry.request.tally.lose(1 << entry.plan.mine)
        entry.judge(entry.request)


cdef int refuse_own_copy(Entry entry, object failure) except -1:
    if entry.request.result == OPEN:
        entry.request.text = failure
    entry.request.tally.refuse(1 << entry.plan.mine)
    return entry.judge(entry.request)


cdef int send_note(Leader leader, Plan plan, uint64_t request, uint32_t positions, uint32_t urgent) except -1:
    """Tell followers that the frame of a request is synced here. Without a request, ask them for a sync."""
    cdef Header header
    cdef int position
    zero(&header)
    header.request, header.sent_hlc = request, leader.env.clock.last
    frame = make_frame(SYNC_NOTE, &header, b"", 0, b"", 0)
    for position in range(plan.count):
        if position == plan.mine or not positions >> position & 1:
            continue
        if urgent and not urgent >> position & 1:
            leader.env.send_soon(plan.members[position], frame)
        else:
            leader.env.send(plan.members[position], frame)
    return 0


cdef int fill_slot(list entries, bytes body, Py_ssize_t versions) except -1:
    """Find the patches of entries that are not staged yet, and store their body. Return its slot."""
    cdef Entry entry, first = entries[0]
    cdef list values = long_values(body, first.leader.log.slots.store, None)
    cdef Py_ssize_t taken = 0
    if values is None:
        return first.leader.log.slots.fill(body, versions)
    if values:
        for entry in entries:
            taken = add_patches(entry, values, taken)
    return first.leader.log.slots.fill_long(body, versions, values)


cdef Py_ssize_t add_patches(Entry entry, list values, Py_ssize_t taken) except -1:
    """Complete an entry's LongValues, which begin at `taken`, and return where they end. Followers have the
    base of a patch, since they keep the entries that they log or apply them at once."""
    cdef Leader leader = entry.leader
    cdef Store store = leader.log.slots.store
    cdef bint sends_patches = not leader.is_recovering and leader.env.monotonic_ms >= leader.whole_until_ms
    cdef Version change
    cdef LongValue value
    cdef Py_ssize_t index
    for index, change in enumerate(entry.changes):
        sends_patches &= change.subkey is None
        if not is_long(len(change.value), store):
            continue
        value, taken = values[taken], taken + 1
        value.text = change.value
        change.lend(&value.change.row)
        if sends_patches and is_changed_value(&value.change.row, store.patched_bytes_min) and (
                patch := find_patch(value, change.key, leader.staged.get(change.key), store)) is not None:
            entry.patches = entry.patches or {}
            entry.patches[index] = patch
    return taken


cdef int send(list entries, bytes body) except -1:
    """Send entries whose copy at the leader counts already."""
    cdef Entry entry, first = entries[0]
    for entry in entries:
        entry.request.tally.begin()
        entry.phase = SENT
        entry.count_own_copy()
    send_to(entries, body, followers_for(entries, first.counted, True), AT_ONCE, 0)
    for entry in entries:
        entry.judge(entry.request)
    return 0


cdef int send_while_syncing(list entries, bytes body) except -1:
    """Send entries whose copy at the leader counts only after its next sync."""
    cdef Entry entry, first = entries[0]
    cdef Leader leader = first.leader
    cdef bint is_early = (first.level in (leader.level, SERIAL) and first.plan.cohort != 0
                          and not leader.is_recovering and leader.flush is None
                          and len(body) <= EARLY_BYTES_MAX)
    for entry in entries:
        entry.request.tally.ask(1 << entry.plan.mine)
        entry.phase, entry.is_early = SENT, is_early and entry.size != 0
    cdef Followers followers = followers_for(entries, leader.log.may_vote << first.plan.mine,
                                             leader.env.monotonic_ms >= leader.writes.commits.lags_until_ms)
    send_to(entries, body, followers, AFTER_NOTE | BEFORE_SYNC * is_early, WANTS_HEARD * first.wants_heard)
    leader.writes.commits.after_sync(partial(count_synced, entries, followers.applying, followers.urgent))
    return 0


cdef Followers followers_for(list entries, uint32_t own, bint may_apply) except *:
    """Choose who gets entries. `own` is the leader's position, if it has a vote. Followers that have stopped
    answering are left out if the others suffice: an entry that they may have logged could not be taken
    back."""
    cdef Entry first = entries[0]
    cdef Plan plan = first.plan
    cdef Followers followers = Followers(0, 0, 0)
    cdef uint32_t mine = 1 << plan.mine
    cdef int position
    for position in range(plan.count):
        followers.asked |= first.leader.roster.is_responsive(plan.members[position]) << position
    if not first.need.met(followers.asked & ~mine | own):
        followers.asked = first.voters
    if may_apply:
        followers.urgent = urgent_follower(entries, followers.asked & ~mine, own)
    followers.asked &= first.voters & ~mine
    for position in range(plan.count if may_apply else 0):
        if followers.asked >> position & 1 and first.need.met(own | 1 << position):
            followers.applying |= 1 << position
    return followers


cdef int send_to(list entries, bytes body, Followers followers, uint8_t applying_flags,
                 uint8_t flags) except -1:
    cdef uint32_t logging = followers.asked & ~followers.applying
    if followers.asked:
        body = with_patches(body, entries)
    if followers.applying:
        ask_to_log(entries, frame_for(entries[0], body, applying_flags | flags), followers.applying,
                   followers.urgent)
    if logging:
        ask_to_log(entries, frame_for(entries[0], body, flags), logging, followers.urgent)
    return 0


cdef int ask_to_log(list entries, bytes frame, uint32_t positions, uint32_t urgent) except -1:
    """Send the frame of entries to followers, by their positions in the plan of the first."""
    cdef Entry entry, first = entries[0]
    cdef uint32_t later = positions & ~urgent if urgent else 0, bit
    cdef uint32_t sent = ask_replicas(first.leader.roster, first.plan, positions & ~later, frame, False)
    cdef int position
    if later:
        sent |= ask_replicas(first.leader.roster, first.plan, later, frame, True)
    for position in range(first.plan.count):
        if sent >> position & 1:
            for entry in entries:
                bit = 1 << entry.plan.position(first.plan.members[position])
                entry.exposed |= bit
                entry.request.tally.ask(bit)
    return 0


cdef uint32_t urgent_follower(list entries, uint32_t followers, uint32_t own) except? 0:
    """Return the one of the `followers` that gets entries at once (requests/spares.pyx), or 0 if all do.

    Entries with several versions stay with one follower, which then has no backlog to work through first.
    That is the node whose commands came last, since it is awake anyway."""
    cdef Entry entry, first = entries[0]
    cdef Plan plan = first.plan
    cdef Roster roster = first.leader.roster
    cdef Spares spares = first.leader.writes.spares
    cdef uint32_t readers = spares.readers(plan)
    cdef int position, origin = plan.position(roster.last_origin)
    cdef bint is_lone = len(entries) + len(first.changes) <= 2, is_frequent = spares.count_write()
    if is_lone and not (is_frequent and first.size and spares.are_possible()):
        return 0
    if first.level != first.leader.level or first.began_ms < roster.handover_ms or bits(readers) > 1:
        return 0
    for entry in entries:
        if entry is not first and spares.readers(entry.plan):
            return 0
    followers = spares.candidates(plan, followers & (readers or plan.everywhere))
    for position in range(plan.count):
        if not first.need.met(own | 1 << position):
            followers &= ~(1 << position)
    if is_lone:
        first.request.urgent = spares.next_urgent(plan, followers)
        return first.request.urgent
    if origin >= 0 and followers >> origin & 1:
        return 1 << origin
    return followers & (~followers + 1)


cdef int ask_to_apply(Entry entry, uint32_t positions, bytes body, uint8_t flags) except -1:
    cdef Write request = entry.request
    cdef Header header
    zero(&header)
    header.request, header.sent_hlc = request.id, entry.leader.env.clock.last
    header.hlc, header.since = request.hlc, entry.plan.since
    header.actor, header.annotation = entry.head.term, entry.head.index
    header.flags = flags | LOCAL_LOG * entry.leader.log.is_local
    frame = make_frame(APPLY, &header, request.key, 2, body, len(body))
    return request.tally.ask(ask_replicas(entry.leader.roster, entry.plan, positions, frame, False))


cdef int send_body(Entry entry, int position) except -1:
    """Send a chosen entry whole to a replica that does not keep it, or lacks the base of a patch."""
    cdef Write request = entry.request
    cdef uint32_t bit = 1 << position
    if not entry.is_applying() or not request.tally.open & bit:
        return 0
    if not entry.voters & bit:
        entry.leader.whole_outside_until_ms = end_of_whole_ms(entry, position)
    request.tally.lose(bit)
    if not request.is_blocked():
        entry.leader.writes.send_to(request, bit)
    return entry.judge(request)


cdef uint64_t end_of_whole_ms(Entry entry, int position) except? 0:
    """Return until when no patches are sent, since a replica could not use an entry. The patches that are on
    their way to a distant one will fail, too, which takes as long to show as it did for this entry."""
    cdef Environment env = entry.leader.env
    cdef uint64_t lag_ms = 0 if entry.plan.near >> position & 1 else env.steady_ms() - entry.began_ms
    return env.monotonic_ms + WHOLE_MS + lag_ms


cdef list flush_records_in(Entry entry, bint looks_at_all):
    """Return the flush records of an entry, or None. A command puts its own first, but the tail that a new
    leader has recovered may have them anywhere."""
    cdef Version change
    cdef list records = None
    for change in entry.changes:
        if is_flush_key(change.key, len(change.key)):
            records = [*(records or ()), change]
        if not looks_at_all:
            break
    return records


cdef bytes body_of(list entries):
    cdef Entry entry
    cdef Py_ssize_t size = 0
    for entry in entries:
        size += entry.size
    cdef BodyWriter writer = new_writer(len(entries), size)
    for entry in entries:
        entry.head.complete = entry.leader.durable
        writer.add(&entry.head, entry.changes)
    return writer.finish()


cdef bytes with_patches(bytes body, list entries):
    cdef Entry entry
    for entry in entries:
        if entry.patches is not None:
            return patched_body(body, [entry.patches for entry in entries])
    return body


cdef bytes frame_for(Entry first, bytes body, uint8_t flags):
    """Return the APPEND frame of a body. The requests of its entries are numbered from that of the first."""
    cdef Header header
    zero(&header)
    header.request, header.sent_hlc = first.request.id, first.leader.env.clock.last
    header.flags = flags | RECOVERED * first.leader.is_recovering
    if first.leader.roster.farthest_ms and not first.leader.log.is_local:
        header.timeout_ms = first.leader.writes.leases.holder.held[first.plan.partition].length_ms
    return make_frame(APPEND, &header, first.request.key, 2, body, len(body))


cdef bint has_spread_key(list changes) except -1:
    """An entry without changes begins a term, and so completes those of earlier terms."""
    cdef Version change
    if not changes:
        return True
    for change in changes:
        if owner_of(<uint8_t>change.key[DATABASE_AT]) < WHOLE:
            return True
    return False
