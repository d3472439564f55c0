"""The leader of a commit log: it runs commands at once, and stages their effects until a majority has them.

    run a command -> log its versions as one entry -> APPEND to the followers -> chosen -> apply -> complete
                     proposing.pyx                    sending.pyx                replication.pyx    here

Until an entry is chosen its versions are only *staged*: the leader's next commands see them, and nothing else
does. So a replica's data holds only chosen entries, and repair may copy it in any order.

This module has the leader's term, and its queue of entries in flight. A follower logs them without gaps, so
an entry is chosen only after all before it, and proposers are answered in order.

With `appendfsync always` a complete entry stays in all logs until it is *durable*, when a majority has synced
its data, too. A replica that loses that data finds the entry at its start (unapplied.py).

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
from cluster.bus.results cimport OPEN, SUCCESS
from cluster.bus.waits cimport swap_ending
from cluster.bus.wire cimport SYNC_NOTE, Header, make_frame, zero
from cluster.placement.keys cimport DATABASE_AT, WHOLE, owner_of
from cluster.quorum.tally cimport Tally
from cluster.requests.coordinator cimport Coordinator
from cluster.storage.flush_records cimport flushed_database, is_flush_key
from cluster.versions.row cimport Row
from cluster.versions.state cimport state_of
from libc.stdint cimport uint8_t

from cluster.commits.votes import Role
from cluster.errors import StoreError
from cluster.quorum import levels, outcome
from cluster.quorum.failure import Failure, as_failure

cdef int SERIAL = levels.SERIAL
cdef enum:
    WINDOW_BYTES = 3 << 20     # no command begins while more is in flight: a vote carries it in one frame

LEADER_LOST = Failure("NOQUORUM the leader of this key lost its majority while the command was in flight; "
                      "the write may still take effect")


cdef class Proposer:
    """A command that waits for the log."""

    cdef int decided(self, Leader leader, Outcome result, object error) except -1:
        """Hear the outcome in a leader's log, once. `error` is None for COMMITTED and DEPOSED."""
        raise NotImplementedError

    def is_upkeep(self):
        """Return whether the reserve of full disks may take its entry (full_disks.py)."""
        return False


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

    def promise_is_synced(self, uint64_t term, failure):
        """Until now a power cut could have taken this node's own vote, so no entry could leave."""
        if term == self.term:
            self.awaits_promise = failure is not None
            self.is_draining |= failure is not None
            self.advance()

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
    """One entry in its leader's queue. Its request counts who has applied it, as that of any write does."""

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

    cdef bint is_unsent(self) except -1:
        return self.phase == STAGED and not self.is_abandoned and self.request.result == OPEN

    cdef int count_own_copy(self) except -1:
        self.logged |= 1 << self.plan.mine
        self.counted |= self.leader.log.may_vote << self.plan.mine
        return 0

    cdef int send_again(self, int position) except -1:
        """Send it to one follower, whole and with the leader's present progress."""
        raise NotImplementedError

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


cdef bint has_spread_key(list changes) except -1:
    """An entry without changes begins a term, and so completes those of earlier terms."""
    cdef Version change
    if not changes:
        return True
    for change in changes:
        if owner_of(<uint8_t>change.key[DATABASE_AT]) < WHOLE:
            return True
    return False
