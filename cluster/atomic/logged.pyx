"""An Execution whose writes become one entry of the commit log that this node leads.

It sees what earlier tasks have staged (commits/leader.pyx), so its keys are free again as soon as its own
writes are staged. Its reply leaves when the entry is complete. If the leader changes before anything is
staged, it begins again. A task that only reads needs no entry while the leader holds its lease.
"""

from functools import partial

from cluster.atomic.execution cimport (
    NO_RETRY, RETRY_AT_LEADER, RETRY_ELSEWHERE, RETRY_UNLOGGED, Retry, bytes_in, refusal_for)
from cluster.atomic.locks cimport Locks
from cluster.atomic.seen_writes cimport has_seen_unsettled, log_seen_writes, note_logged
from cluster.atomic.task cimport Levels
from cluster.atomic.ties cimport keys_to_tie, tie
from cluster.bus.key_filter cimport filter_of
from cluster.bus.results cimport SUCCESS
from cluster.bus.roster cimport Roster
from cluster.bus.waits cimport FOR_ELECTION, FOR_LOCK, FOR_THROTTLE, begin_wait, inherit, take_gap
from cluster.bus.wire cimport SOLE, STRICT
from cluster.bus.work cimport CONFINED, FILTERED
from cluster.commits.leader cimport (
    COMMITTED, DEPOSED, REFUSED, UNKNOWN, VERSION_BYTES, Entry, Leader, Outcome, Proposer)
from cluster.commits.proposing cimport confirm_read, new_entry, propose
from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, SLOTS, unit_of
from cluster.quorum.need cimport Need
from cluster.requests.charging cimport charge_silence
from cluster.requests.request cimport Request, Sink
from cluster.storage.replica cimport slot_of
from libc.stdint cimport uint32_t, uint64_t

from cluster.atomic.opening import BEING_MENDED
from cluster.branches import reached
from cluster.bus.work import LOGGED_COMMAND
from cluster.errors import DamagedStore, StoreError, WriteRefused
from cluster.quorum import outcome
from cluster.quorum.failure import Failure, as_failure
from cluster.quorum.levels import BadLevel

LEASE_ROUND_TRIPS = 2                # one for the promises, and one for what the replicas have missed
MENDING_LOOK_MS = 100
REPORT_LOOKS = 5
cdef int logged_command = LOGGED_COMMAND
cdef enum:
    FILTERED_KEYS_MAX = 32           # more would fill the filter of a busy signal


cdef class ReadingLevels(Levels):
    """The levels of a run that writes nothing but the plain writes which it has seen."""


cdef class LoggedExecution(Execution):
    cdef bint has_leader(self) except -1:
        cdef Leader leader = self.leader
        if leader.is_ready():
            self.term = leader.term
            return True
        self.limit_wait_for_leader()
        if not self.coordinator.clock.agreed:
            self.end(outcome.NO_AGREED_TIME)
        else:
            self.coordinator.logs.readiness.note_wait(leader)
            begin_wait(&self.deadline.waits, self.coordinator.env, hindrance_of(leader))
            leader.election.wait(self)
        return False

    def limit_wait_for_leader(self):
        if not self.leader_due_ms:         # before the node of a remote client gives up
            self.leader_due_ms = self.coordinator.env.monotonic_ms + self.deadline.wait_ms(
                self.coordinator.roster, self.plan, self.levels.write_timeout_ms * 3 // 4)

    cdef int begin_locked(self) except -1:
        if self.task.is_noted and not self.leader.holds_lease():
            self.renew_lease()
        else:
            self.begin()
        return 0

    def renew_lease(self):
        """A deposed leader must not call `before_write`, so it finds that out first. The pop keeps its keys
        meanwhile, so that no later command overtakes it."""
        self.limit_wait_for_leader()
        if self.still_leads(0):
            self.is_renewing_lease = True
            self.hand_over(None, 0)
        else:
            self.restart()

    cdef bint defers_reading(self) except -1:
        return (self.task.runs_script and self.awaits_lease()) or (
            self.task.reads_committed and self.waits_for_staged())

    cdef bint awaits_lease(self) except -1:
        """Return whether `begin` is called again, because the read lease is about to come. An idle partition
        gives it up, and without it a script would run again for the keys that it finds."""
        leases = self.coordinator.leases
        if not (self.has_asked_lease or self.shares_reads) and leases.holder.ask_at_once(self.plan):
            self.has_asked_lease, self.lease_trips = True, LEASE_ROUND_TRIPS
        if not self.lease_trips or leases.holder.covers_partitions((self.plan.partition,)):
            return False
        self.lease_trips -= 1
        self.coordinator.read(self.key, self.leader.level, self.levels.read_timeout_ms, RoundTrip(self),
                              SOLE | STRICT)
        return True

    cdef bint waits_for_staged(self) except -1:
        """Return whether it goes on when the staged writes of its keys have ended. It keeps the keys. Pops
        are not waited for: what they leave was committed before."""
        cdef Entry entry = self.leader.last_write_of(self.keys)
        if entry is not None:
            entry.add_reader(Resumption(self))
        return entry is not None

    cpdef step(self):
        """Tell the busy signal what this node works on, should the run take long."""
        if self.long_command is not None and self.reader is not None and not self.still_leads(0):
            reached("a long command is spared a run in a term that has ended")
            self.restart()
            return
        if type(self.levels) is ReadingLevels and self.task is not None:
            self.levels = self.task.levels                 # this run may write
        begin_work(self)
        try:
            Execution.step(self)
        finally:
            self.coordinator.roster.work.is_running = False

    cdef int complete_writes(self) except -1:
        """A command that only reads needs no more replicas for that than its log does, and is answered
        without it where the entry would be taken for a pop. Full disks refuse the entry, and then the
        command, unless all that it has seen is settled."""
        cdef Levels levels = self.levels
        if not self.view.overlay.written:
            if self.task.is_noted or self.leader.log.slots.store.is_full or (
                    self.leader.log.slots.has_full_peers
                    and not self.coordinator.logs.full_disks.most_have_room(self.plan, self.leader.level)):
                if not self.task.is_noted and has_seen_unsettled(self.view):
                    reached("full disks refuse a read of an unsettled version")
                    self.failure = outcome.UNCONFIRMED
                self.view.overlay.seen_writes = None
                return 0
            self.levels = ReadingLevels(levels.read, self.leader.level, levels.read_timeout_ms,
                                        levels.write_timeout_ms, levels.flags)
        return log_seen_writes(self.view)

    cdef bint may_change(self, dict keys) except -1:
        return self.are_free(keys) or Execution.may_change(self, keys)

    cdef bint are_free(self, dict keys) except -1:
        """Return whether stored keys are in scope, and nobody else has locked any. A logged command stages
        its writes before anything else runs, so it needs no locks of its own for them."""
        if not self.locks.are_only(self.keys):
            return False
        for key in keys:
            if key not in self.keys and not self.is_in_scope(key):
                return False
        return True

    cdef int fail_loading(self, error) except -1:
        if refusal_for(error) is BEING_MENDED:
            reached("a leader waits for damaged followers")
            return self.await_mending(BEING_MENDED)
        if not isinstance(error, WriteRefused):
            return Execution.fail_loading(self, error)
        self.step_aside(error, True)
        return 0

    def leaves_to_others(self, error):
        """The last replica in rank has nobody to step aside for, so the task waits for its mending."""
        member = self.leader.election.step_aside(error)
        if member >= 0:
            self.redirect(member)
            return True
        if self.plan.readable == 1:
            return False
        self.await_mending(self.no_sound_replica(error))
        return True

    def await_mending(self, failure):
        """Begin again in a moment, or end with this failure after two time-outs."""
        if self.runs * MENDING_LOOK_MS > 2 * self.levels.write_timeout_ms:
            return self.end(failure)
        self.task.prolong()
        self.forget_read()
        self.coordinator.env.call_later(MENDING_LOOK_MS, (<object>self).begin)
        return 0

    cdef bint still_leads(self, Py_ssize_t size) except -1:
        """Return whether an entry of this size may follow from what the command has read."""
        return self.leader.accepts(self.term, size)

    def redirect(self, member):
        self.leader_member = member
        self.end(outcome.MOVED_ON, RETRY_AT_LEADER)

    def refuse(self, error, is_disk_full):
        self.end(Failure(error, True, as_failure(error).cause),
                 RETRY_UNLOGGED if is_disk_full else RETRY_ELSEWHERE)

    def withdraw(self, error):
        """End it with a definite error, so that it runs at another node, unless it has proposed writes."""
        if self.changes is None:
            self.end(error, RETRY_ELSEWHERE)

    cdef int restart(self) except -1:
        """Begin again, because what it has read belongs to a term that has ended. Nothing was done."""
        if self.leader_due_ms and self.coordinator.env.monotonic_ms >= self.leader_due_ms and (
                not self.coordinator.roster.is_patient(self.plan)):
            self.refuse(outcome.LEADER_CHANGES, False)
            return 0
        self.cancel_timer()
        self.view.end([])
        self.view.begin()
        self.forget_read()
        self.term, self.runs, self.reply, self.is_renewing_lease = 0, 0, None, False
        self.unlock()
        self.start()
        return 0

    cdef int end_reading(self) except -1:
        """End a command that writes nothing, once what it has read is known to hold. An error, such as
        WRONGTYPE, may depend on that, too."""
        if self.failure is outcome.UNCONFIRMED and self.runs <= REPORT_LOOKS:
            self.await_mending(self.failure)               # the writer's report may be on its way
        elif not self.still_leads(0):
            self.restart()
        else:
            self.tied_keys = None if self.view.reads.read_staged is None else keys_to_tie(self)
            self.view.end([])
            self.submit(None, self.levels.read_timeout_ms)
        return 0

    cdef int commit(self, list changes, uint64_t read_ms) except -1:
        cdef uint32_t living = self.coordinator.roster.living(self.plan)
        cdef Py_ssize_t size = bytes_in(changes) + VERSION_BYTES * len(changes)
        cdef Need need
        if not self.task.is_wanted():
            self.give_up()
            return 0
        self.prolong_after(read_ms)
        if not self.still_leads(size):
            return self.restart()
        try:
            need = self.plan.need(self.levels.write, True)
            if not need.possible(0, living):
                self.refuse(outcome.refused_at_once(self.coordinator.roster, self.plan, self.levels.write,
                                                    True), False)
                return 0
            self.view.end(changes)
            if self.task.is_noted:
                self.task.before_write(self.reply)
            self.tied_keys = keys_to_tie(self)
            self.view.drop_states()
        except (WriteRefused, DamagedStore) as error:
            self.step_aside(error, True)
        except (StoreError, BadLevel) as error:
            self.end(refusal_for(error))
        else:                              # this also runs the next commands, whose errors are no refusal
            self.submit(changes, self.levels.write_timeout_ms)
        return 0

    cdef int submit(self, list changes, uint32_t timeout_ms) except -1:
        """Hand its writes, or None, to the leader, and let the next command have its keys."""
        cdef uint64_t term = self.term
        cdef dict tied_keys = self.tied_keys
        self.check_may_run()
        self.changes, self.tied_keys = changes, None
        self.may_take_effect = changes is not None and type(self.levels) is not ReadingLevels
        if self.timer is None and timeout_ms < self.coordinator.defaults.write_timeout_ms:
            self.timer = self.coordinator.env.call_later(timeout_ms, partial(self.run_late, timeout_ms))
        self.entry_id = self.coordinator.requests.next_id + 1 if changes is not None else 0
        self.hand_over(changes, timeout_ms)
        if tied_keys is not None:
            tie(self, tied_keys)
        if self.term == term:              # otherwise it has begun again meanwhile
            self.unlock()
        return 0

    cdef int hand_over(self, list changes, uint32_t timeout_ms) except -1:
        cdef Entry entry
        try:
            if changes is None:
                confirm_read(self.leader, self, self.view.reads.read_staged is not None)
            else:
                entry = new_entry(self.leader, changes)
                entry.is_pop = self.task.is_noted
                propose([entry], self.levels.write, timeout_ms, self)
        except StoreError as error:
            self.may_take_effect = False
            self.step_aside(error, self.task is not None and not self.task.is_noted)
        return 0

    def step_aside(self, error, may_run_again):
        """This node's store has refused a write, so the next replica shall lead."""
        member = self.leader.election.step_aside(error)
        if member >= 0 and may_run_again:
            self.redirect(member)
        else:
            self.refuse(error.text, True)

    cdef int cancel_timer(self) except -1:
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None
        return 0

    def end_if_overdue(self):
        """Entries have time-outs of their own, since each concerns all commands behind it."""
        self.allow_for_entries()
        if self.task is None or not self.deadline.is_over(self.coordinator.roster, self.plan):
            return
        if self.may_take_effect:
            self.run_late(self.levels.write_timeout_ms)
        else:
            self.end(outcome.GIVEN_UP)

    def run_late(self, timeout_ms):
        """Its client waits less long than an entry may take."""
        cdef bint writing = self.may_take_effect
        charge_own_entry(self)
        self.end(outcome.not_committed(self.coordinator.roster, self.plan, timeout_ms,
                                       self.levels.write if writing else self.levels.read, writing))

    cdef int decided(self, Leader leader, Outcome result, object error) except -1:
        cdef list changes = self.changes
        if self.task is None:
            return 0
        if result == DEPOSED or result == REFUSED:
            self.may_take_effect = False
        if result == DEPOSED or (result == UNKNOWN and not self.may_take_effect):
            self.changes = None
            if changes is not None and self.task.is_noted:
                self.end(outcome.MOVED_ON)
            else:
                self.restart()
        elif self.is_renewing_lease:
            self.is_renewing_lease = False
            self.begin()
        else:
            if changes is not None and result == COMMITTED:
                if self.view.overlay.seen_writes is not None:
                    note_logged(self.view)
                if self.view.overlay.overruled:
                    self.coordinator.note_overruled(self.view.overlay.overruled)
            self.end(error if changes is not None else self.failure)
        return 0

    cdef int end(self, error, Retry retry=NO_RETRY) except -1:
        self.cancel_timer()
        return Execution.end(self, error, retry)


cdef class RoundTrip(Sink):
    """Goes on with an Execution when a quorum has answered a read, and so all that was sent before that."""

    cdef LoggedExecution execution

    def __init__(self, LoggedExecution execution):
        self.execution, self.deadline = execution, execution.deadline

    cdef int done(self, Request request) except -1:
        if request.result != SUCCESS:
            self.execution.lease_trips = 0
        self.execution.begin()
        return 0


cdef class Resumption(Proposer):
    """Goes on with an Execution that has its keys, when an entry of other commands has ended."""

    cdef LoggedExecution execution

    def __init__(self, execution):
        self.execution = execution

    cdef int decided(self, Leader leader, Outcome result, object error) except -1:
        if result == COMMITTED and leader.holds_lease():
            self.execution.begin()
        elif self.execution.task is not None:
            self.execution.restart()
        return 0


cdef int hindrance_of(Leader leader) except -1:
    """Return what a command waits for whose leader is not ready. A flush or a pause holds all keys."""
    if not leader.leads() or leader.is_draining or leader.is_recovering:
        return FOR_ELECTION
    return FOR_THROTTLE if leader.is_window_full() else FOR_LOCK


cdef int charge_own_entry(LoggedExecution execution) except -1:
    """A command ends before its entry does, so it has waited for what that still waits for."""
    cdef Request request = execution.coordinator.requests.find(execution.entry_id)
    if request is None and execution.leader.queue:         # it has only read what others have staged
        request = (<Entry>execution.leader.queue[0]).request
    if request is not None:
        charge_silence(execution.coordinator.roster, request)
        inherit(&execution.deadline.waits, &request.deadline.waits,
                take_gap(&execution.deadline.waits, execution.coordinator.env))
    return 0


cdef int begin_work(Execution execution) except -1:
    """Note what the busy signal says about a logged command, should it take long (bus/work.pyx). A whole
    database has no plain writes to let through."""
    cdef int slot = slot_of(execution.key), flags = 0
    cdef uint64_t keys = 0
    if unit_of(execution.key) < SLOTS:
        keys = 0 if execution.view.reads.leaves_filter else keys_in_use(execution)
        flags = CONFINED * is_confined(execution, slot) | FILTERED * (keys != 0)
    execution.coordinator.roster.work.begin(slot, flags | logged_command, keys)
    return 0


cdef bint is_confined(Execution execution, int slot) except -1:
    cdef bytes key
    if len(execution.locks.running) != 1 or execution.leader.queue:
        return False
    for key in execution.keys:
        if unit_of(key) != slot and <unsigned char>key[DATABASE_AT] != RECEIPTS:
            return False
    return True


cdef uint64_t keys_in_use(Execution execution) except? 0:
    """Return the filter of the locked and the staged keys in a command's partition, or 0 if they are many."""
    cdef Locks locks = execution.locks
    cdef Roster roster = execution.coordinator.roster
    cdef dict staged = execution.leader.staged
    cdef uint64_t keys = 0
    cdef bytes key
    cdef dict some
    if len(locks.queues) + len(locks.latest or ()) + len(staged) > FILTERED_KEYS_MAX:
        return 0
    for some in (locks.queues, locks.latest or {}, staged):
        for key in some:
            if <unsigned char>key[DATABASE_AT] != RECEIPTS and (
                    roster.plan_of(key).partition == execution.plan.partition):
                keys |= filter_of(key, len(key))
    return keys
