"""Commands that read and then write, run at the coordinator of their keys.

    lead the commit log -> lock the keys -> run; whatever it asks for is read, then it is run again
                        -> its writes become one entry of the log -> the reply, when that is complete

Where this node answers reads alone (leases/leases.pyx) nothing has to be asked, and one run is enough. The
command also sees what earlier ones have staged (commits/leader.pyx), so its keys are free again as soon as
its own writes are staged. If the leader changes before that, the command begins again.

A command may touch more keys than it names, of the same slot or whole database (placement/keys.pyx): a script
does, or SORT with BY. It locks them as it comes to them. Where others use one, it lets go of all that it has,
since they might wait for that, and begins anew when it can have all.

A command waits for what a log other than its own has staged of its keys, so that commands at different levels
still see each other where one node runs them all.

**Without a log.** At a level below a majority, or with fallbacks, the writes go to the replicas as one bundle
and merge there with whatever other coordinators wrote. A replica says whether a write met another one that
its writer had not seen, and such a replica does not count. The command keeps its keys until this node has
stored the writes, and fails as a whole if that is refused: what an actor ships it must have stored. And what
it has stored it must ship: its next dot covers all its earlier ones, so its own replica is always read.

Such a command builds on what it has read for LEASE_MS. A process that was frozen between reading and writing
would else write what was true before others took its place. The lease goes by the steady clock, since the
time of a turn stands still while a script runs; a run that outlasts it asks for another one (renewal.py).
"""

from functools import partial

from cluster.atomic import write_limit
from cluster.atomic.large import LargeCollections, MustLock
from cluster.atomic.renewal import Renewal
from cluster.bus.results cimport SUCCESS
from cluster.bus.roster cimport CONFINED, NO_WORK
from cluster.bus.wire cimport SOLE, STRICT
from cluster.commits.leader cimport COMMITTED, DEPOSED, VERSION_BYTES, Entry, Outcome, propose
from cluster.errors import NeedsDisk, StoreError, WriteRefused
from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, unit_of
from cluster.quorum import outcome
from cluster.quorum import levels as level_codes
from cluster.quorum.failure import Failure, as_failure, refusal
from cluster.quorum.levels import BadLevel, is_majority
from cluster.quorum.need cimport Need
from cluster.requests.request cimport Sink
from cluster.storage.replica cimport slot_of
from cluster.versions.causal import settled
from cluster.versions.hlc cimport LOGICAL_BITS, Clock
from cluster.versions.version cimport Version
from cpython.bytes cimport PyBytes_GET_SIZE

cdef int QUORUM = level_codes.QUORUM, SERIAL = level_codes.SERIAL
LEASE_MS = 3000                      # shorter than the silence after which the failure detector says down
FROM_LONG_AGO = refusal(f"TIMEOUT it took longer than {LEASE_MS} ms, and others may have written meanwhile")
WAIT_MS_MIN = 1000                   # for keys, however short the time-out is
SLOW_TIMEOUTS = 7                    # for which that wait goes on while the replicas are merely slow
STUCK = refusal("TIMEOUT earlier commands of this key still wait for its replicas")
IN_USE = refusal("ERR others use some of these keys")
TOO_MANY = Failure("BUSY too many commands wait for keys that are in use", True)
APART = refusal("CROSSSLOT on a cluster a command changes keys of one slot, or of one database that is whole "
                "(directive cluster-whole-databases)")
BROKEN = Failure("ERR internal error, see the server's log", False)      # a bug must not keep keys locked
RUNS_MAX = 100
RUNS_PER_KEY = 3                     # beyond RUNS_MAX, within the time-out: a large collection takes its own
TOO_MANY_RUNS = refusal("ERR on a cluster this command, script or transaction needs too many rounds of "
                        "reading: let it use fewer keys")
FOREIGN_LOOK_MS = 1
LEASE_ROUND_TRIPS = 2                # one for the promises, and one for what the replicas have missed
cdef Py_ssize_t RECORD_BYTES_MAX = write_limit.RECORD_BYTES_MAX


cdef class WriteSink(Sink):
    cdef Execution execution

    def __init__(self, execution):
        self.execution = execution

    cdef int done(self, Request request) except -1:
        return self.execution.write_done(request)


cdef class RoundTrip(Sink):
    """Goes on with an Execution when a quorum has answered a read, and so all that was sent before that."""

    cdef Execution execution

    def __init__(self, execution):
        self.execution = execution

    cdef int done(self, Request request) except -1:
        if request.result != SUCCESS:
            self.execution.lease_trips = 0
        self.execution.begin()
        return 0


cdef class Resumption(Proposer):
    """Goes on with an Execution that has its keys, when an entry of other commands has ended."""

    cdef Execution execution

    def __init__(self, execution):
        self.execution = execution

    cdef int decided(self, Leader leader, Outcome result, object error) except -1:
        if result == COMMITTED and leader.holds_lease():
            self.execution.begin()
        elif self.execution.task is not None:
            self.execution.restart()
        return 0


cdef class Execution(Proposer):
    """The run of one Task, from `start` to `Task.ended`."""

    def __init__(self, Coordinator coordinator, Locks locks, Task task):
        self.prepare(coordinator, locks, task)

    cdef int prepare(self, Coordinator coordinator, Locks locks, Task task) except -1:
        self.coordinator, self.locks, self.task = coordinator, locks, task
        self.levels, self.leader, self.read_level = task.levels, task.leader, task.levels.read
        self.keys = {key: None for key in task.keys}
        self.key = task.keys[0] if task.keys else None
        self.view = View.__new__(View)
        self.view.prepare(coordinator.clock, coordinator.roster.actor, task.leader)
        self.view.pair_bytes_max, self.view.siblings_max = task.pair_bytes_max, task.siblings_max
        self.view.large_class, self.view.locked = LargeCollections, None if task.gathers else self.keys
        return 0

    cpdef start(self):
        if self.due_ms:
            self.end_if_overdue()
        if self.task is None or (self.keys and not self.is_its_place()):
            return
        if self.leader is not None and not self.has_leader():
            return
        self.locked = self.locks.acquire(self.keys)
        if self.locked:
            if self.keys:
                self.locks.running[self] = self.partitions()
            if self.task.is_noted and self.leader is not None and not self.leader.holds_lease():
                self.renew_lease()
            else:
                self.begin()
        elif self.task.is_impatient:
            self.end(IN_USE)
        elif not self.locks.wait(self):
            self.end(TOO_MANY)
        elif not self.due_ms:
            self.due_ms = self.coordinator.env.steady_ms() + max(
                self.levels.read_timeout_ms, self.levels.write_timeout_ms, WAIT_MS_MIN)

    def end_if_overdue(self):
        """It waits for keys whose replicas do not answer."""
        cdef uint64_t now_ms = self.coordinator.env.steady_ms(), timeout_ms = self.levels.write_timeout_ms
        if now_ms <= self.due_ms or self.coordinator.roster.is_patient(self.plan):
            return
        if now_ms > self.due_ms + SLOW_TIMEOUTS * timeout_ms or not self.coordinator.roster.is_worth_waiting(
                self.plan, self.levels.write, timeout_ms):
            self.end(STUCK)

    def abandon(self):
        """An exception elsewhere may have dropped the callback that it waits for, with its keys locked."""
        self.end(BROKEN)

    cpdef begin(self):
        """It has its keys."""
        cdef View view = self.view
        if self.task is None:
            return
        self.began_ms = self.coordinator.env.steady_ms()
        view.ask(self.coordinator, self.read_level, self.leader is None and len(self.keys) != 0, self)
        if view.must_wait():
            self.coordinator.env.call_later(FOREIGN_LOOK_MS, self.begin)
            return
        if self.task.runs_script and self.leader is not None and self.awaits_lease():
            return
        if self.task.reads_committed and self.leader is not None and self.waits_for_staged():
            return
        view.look_ahead(self.task.reads)
        if view.lacks():
            self.read_wanted()             # at first, or what it came to before others were in its way
        else:
            self.step()

    cdef bint awaits_lease(self) except -1:
        """Return whether `begin` is called again, because the read lease is about to come. An idle partition
        gives it up, and without it a script would run again for the keys that it finds."""
        leases = self.coordinator.leases
        if not self.has_asked_lease and leases.ask_at_once(self.plan):
            self.has_asked_lease, self.lease_trips = True, LEASE_ROUND_TRIPS
        if not self.lease_trips or leases.covers_partitions((self.plan.partition,)):
            return False
        self.lease_trips -= 1
        self.coordinator.read(self.key, self.leader.level, self.levels.read_timeout_ms, RoundTrip(self),
                              SOLE | STRICT)
        return True

    cdef bint is_its_place(self) except -1:
        """Whether this node runs the commands of these keys. While it waited for them another one may have
        become the one that does; or this one, and the one before may still run some."""
        cdef Plan plan = self.coordinator.roster.plan_of(self.key)
        if not 0 <= plan.mine < plan.readable or (self.plan is not None and self.plan.since != plan.since):
            self.end(outcome.MOVED_ON, RETRY_MOVED)
            return False
        self.plan = plan
        if self.leader is not None and self.read_level != self.leader.level and (
                self.read_level == SERIAL or not is_majority(self.read_level, plan.count)):
            self.read_level = self.leader.level
        self.view.whole = self.read_level == QUORUM or is_majority(self.read_level, plan.count)
        return True

    cdef object partitions(self):
        return self.plan.partition,

    # -- the commit log -----------------------------------------------------------------------

    cdef bint has_leader(self) except -1:
        """Return whether this node leads. If not, the command has ended, or `start` is called again."""
        cdef Leader leader = self.leader
        if leader.is_ready():
            self.term = leader.term
            return True
        self.limit_wait_for_leader()
        if not self.coordinator.clock.agreed:
            self.end(outcome.NO_AGREED_TIME)
        else:
            leader.election.wait(self)
        return False

    def limit_wait_for_leader(self):
        if not self.leader_due_ms:         # before the node of a remote client gives up
            self.leader_due_ms = self.coordinator.env.monotonic_ms + self.levels.write_timeout_ms * 3 // 4

    def renew_lease(self):
        """A deposed leader must not call `before_write`, so it finds that out first. The pop keeps its keys
        meanwhile, so that no later command overtakes it."""
        self.limit_wait_for_leader()
        if self.still_leads(0):
            self.is_renewing_lease = True
            self.hand_over(None, 0)
        else:
            self.restart()

    cdef bint waits_for_staged(self) except -1:
        """Return whether it goes on when the staged writes of its keys have ended. It keeps the keys. Pops
        are not waited for: what they leave was committed before."""
        cdef Entry entry = self.leader.last_write_of(self.keys)
        if entry is not None:
            entry.add_reader(Resumption(self))
        return entry is not None

    cdef bint still_leads(self, Py_ssize_t size) except -1:
        """Return whether an entry of this size may follow from what the command has read."""
        return self.leader.accepts(self.term, size)

    def redirect(self, member):
        self.leader_member = member
        self.end(outcome.MOVED_ON, RETRY_AT_LEADER)

    def refuse(self, error, is_disk_full):
        self.end(Failure(error, True, as_failure(error).cause),
                 RETRY_UNLOGGED if is_disk_full else RETRY_ELSEWHERE)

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

    cdef int end_reading(self, failure) except -1:
        """End a command that writes nothing, once what it has read is known to hold. An error, such as
        WRONGTYPE, may depend on that, too."""
        self.failure = failure
        if self.leader is None:
            self.end(failure)
        elif not self.still_leads(0):
            self.restart()
        else:
            self.view.end([])
            self.submit(None, self.levels.read_timeout_ms)
        return 0

    cdef int commit(self, list changes) except -1:
        cdef uint32_t living = self.coordinator.roster.living(self.plan)
        cdef Py_ssize_t size = bytes_in(changes) + VERSION_BYTES * len(changes)
        cdef Need need
        try:
            need = self.plan.need(self.levels.write, True)
            if not self.still_leads(size):
                self.restart()
            elif not need.possible(0, living):
                self.refuse(outcome.refused_at_once(need.total, need.counted(living)), False)
            else:
                self.view.end(changes)
                if self.task.is_noted:
                    self.task.before_write(self.reply)
                self.view.drop_states()
                self.submit(changes, self.levels.write_timeout_ms)
        except WriteRefused as error:
            self.step_aside(error, True)
        except (StoreError, BadLevel) as error:
            self.end(refusal_for(error))
        return 0

    cdef int submit(self, list changes, uint32_t timeout_ms) except -1:
        """Hand its writes, or None, to the leader, and let the next command have its keys."""
        cdef uint64_t term = self.term
        self.changes = changes
        if self.timer is None and timeout_ms < self.coordinator.defaults.write_timeout_ms:
            self.timer = self.coordinator.env.call_later(timeout_ms, partial(self.run_late, timeout_ms))
        self.hand_over(changes, timeout_ms)
        if self.term == term:              # otherwise it has begun again meanwhile
            self.unlock()
        return 0

    cdef int hand_over(self, list changes, uint32_t timeout_ms) except -1:
        cdef Entry entry
        try:
            if changes is None:
                self.leader.confirm(self, self.view.read_staged is not None)
            else:
                entry = self.leader.new_entry(changes)
                entry.is_pop = self.task.is_noted
                propose([entry], self.levels.write, timeout_ms, self)
        except StoreError as error:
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

    def run_late(self, timeout_ms):
        """Its client waits less long than an entry may take."""
        self.end(outcome.not_committed(timeout_ms, self.changes is not None))

    cdef int decided(self, Leader leader, Outcome result, object error) except -1:
        cdef list changes = self.changes
        if self.task is None:
            return 0
        if result == DEPOSED:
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
                self.view.settle(changes)
                if self.view.overruled:
                    self.coordinator.note_overruled(self.view.overruled)
            self.end(error if changes is not None else self.failure)
        return 0

    # -- running ------------------------------------------------------------------------------

    cpdef step(self):
        """Run it, as far as what is read allows. At level SERIAL keys expire by the timestamps, which never
        go back from one leader to the next."""
        cdef Clock clock = self.coordinator.clock
        cdef uint64_t now_ms = clock.now_ms
        if self.levels.read == SERIAL or self.levels.write == SERIAL:
            clock.now_ms = max(now_ms, clock.last >> LOGICAL_BITS)
        if self.leader is not None:
            self.coordinator.roster.work = work_of(self)
        try:
            self.run_once()
        except Exception:
            self.end(BROKEN)
            raise
        finally:
            clock.now_ms = now_ms
            if self.coordinator.roster.work != NO_WORK:
                self.coordinator.roster.work &= ~CONFINED

    cdef run_once(self):
        cdef View view = self.view
        cdef uint64_t read_ms = self.coordinator.env.steady_ms() - self.began_ms, took_ms
        if view.used is not None and view.used.has_loaded:
            read_ms = 0                    # that counts as a long run
        if not self.has_run():
            return
        cdef list changes = None if self.failure is not None else view.changes()
        if not changes:
            self.end_reading(self.failure)
            return
        if self.keys and not self.may_change(view.written):
            return
        if is_too_large(changes):
            self.end(write_limit.TOO_LARGE)
            return
        took_ms = self.coordinator.env.steady_ms() - self.began_ms
        if self.leader is None and read_ms <= LEASE_MS < took_ms:
            self.began_ms = self.coordinator.env.steady_ms()
            Renewal(self, self.levels.flags | SOLE, partial(self.write_in_time, changes)).start()
        else:
            if 2 * (took_ms - read_ms) > self.levels.write_timeout_ms:
                self.levels = prolonged(self.levels, took_ms - read_ms)
            self.write_in_time(changes, True)

    cdef bint has_run(self) except -1:
        """Run the task, and note its reply or failure. Return False if it has to run again, which is then
        arranged."""
        cdef View view = self.view
        self.runs += 1
        if self.keys and (view.states or self.runs > 1):
            view.guessing = self.coordinator.replica
        view.begin()
        self.failure, self.retry = None, NO_RETRY
        try:
            self.reply = self.task.run(view)
            if view.used is not None and not view.lacks():
                view.finish()
        except NeedsDisk:
            if self.runs == 1:
                view.look_ahead(self.task.further_reads())
            if view.used is None or not view.used.is_loading:
                self.read_wanted()
            elif self.lock_more(view.states):
                self.load()
            return False
        except (StoreError, ValueError) as error:
            self.failure = refusal_for(error)
            if isinstance(error, MustLock) and not self.keys:
                self.retry = RETRY_LOCKED
            elif self.failure is outcome.MOVED_ON:
                self.end(self.failure, RETRY_MOVED)
                return False
        if view.lacks():                   # it was run on guesses
            if self.runs == 1:
                view.look_ahead(self.task.further_reads())
            self.read_wanted()
            return False
        if self.keys and view.is_outdated():
            if self.lock_more(view.states):
                self.forget_read()
                self.coordinator.env.call_later(FOREIGN_LOOK_MS, self.begin)
            return False
        return True

    cpdef write_in_time(self, list changes, bint holds):
        """`holds`: nothing says that its keys have changed since they were read."""
        if self.task is None:
            return
        if self.leader is None and (not holds or self.coordinator.env.steady_ms() - self.began_ms > LEASE_MS):
            self.end(FROM_LONG_AGO)
        elif not self.task.is_wanted():
            self.end(outcome.GIVEN_UP)
        elif self.leader is not None:
            self.commit(changes)
        else:
            self.write(changes)

    # -- keys that it did not name ------------------------------------------------------------

    cdef bint may_change(self, dict keys) except -1:
        """Lock those that it writes without having read them. False: it has ended, or begins anew."""
        if self.has_all(keys) or (self.leader is not None and self.are_free(keys)):
            return True
        if not self.lock_more(keys):
            return False
        if not self.has_all(keys):
            self.end(APART)
            return False
        return True

    cdef bint are_free(self, dict keys) except -1:
        """Return whether stored keys are in scope, and nobody else has locked any. A logged command stages
        its writes before anything else runs, so it needs no locks of its own for them."""
        if not self.locks.are_only(self.keys):
            return False
        for key in keys:
            if not self.is_in_scope(key):
                return False
        return True

    cdef bint has_all(self, dict keys) except -1:
        for key in keys:
            if key not in self.keys:
                return False
        return True

    cdef bint is_in_scope(self, bytes key) except -1:
        """Return whether a stored key may change together with one that the task names. The receipt of a
        blocked client that the task serves may."""
        cdef int unit = unit_of(key)
        if <unsigned char>key[DATABASE_AT] == RECEIPTS:
            return True
        for named in self.task.keys:
            if unit_of(named) == unit:
                return True
        return False

    def lock_at_once(self, key):
        """False: somebody else has it, or it lies elsewhere."""
        if not self.keys or not self.is_in_scope(key) or not self.locks.acquire({key: None}):
            return False
        self.keys[key] = None
        return True

    def lock_more(self, touched):
        """Lock what it has come to, as far as that lies together with what it has. False: it has lost all,
        and begins anew when nobody else uses any of it. A run reads this node's keys without their locks, so
        this must precede every wait."""
        cdef dict more = {key: None for key in touched if key not in self.keys and self.is_in_scope(key)}
        if not more or self.locks.acquire(more):
            self.keys.update(more)
            return True
        self.unlock()
        del self.locks.running[self]
        self.keys.update(more)
        self.forget_read()
        self.start()
        return False

    # -- reading ------------------------------------------------------------------------------

    def read_wanted(self):
        if self.task is None:              # it has ended while it was loading
            return
        wanted = self.view.unread
        copied = [key for key in self.view.wanted_copies or () if key not in self.view.copies]
        if not (wanted or copied):
            self.end(refusal("ERR internal error: a command asks for nothing and cannot go on"))
            return
        if self.runs > RUNS_MAX and (
                self.runs > RUNS_MAX + RUNS_PER_KEY * len(self.task.keys)
                or self.coordinator.env.steady_ms() - self.began_ms > self.levels.write_timeout_ms):
            self.end(TOO_MANY_RUNS)
            return
        if not self.lock_more((*self.view.states, *wanted)):
            return
        if self.reader is None:
            self.reader = KeyReader(self.coordinator, self.view, self.keys, self.read_level,
                                    self.levels.read_timeout_ms,
                                    self.levels.flags | (0 if self.leader is None else STRICT))
        self.reader.read(wanted, copied, self.read_ended)

    def load(self):
        """Wait for the items of a large collection (large.pyx), and then run again."""
        if self.task is None:
            return
        try:
            is_ready = self.view.used.load(self.load)
        except (StoreError, ValueError) as error:
            if isinstance(error, WriteRefused) and self.leader is not None:
                return self.step_aside(error, True)
            failure = refusal_for(error)
            self.end(failure, RETRY_MOVED if failure is outcome.MOVED_ON else NO_RETRY)
        except Exception:
            self.end(BROKEN)
            raise
        else:
            if is_ready:
                self.view.catch_up()
                self.step()

    def read_ended(self, error, not_begun):
        """The KeyReader has everything that was wanted, or has failed."""
        if self.task is None:
            return
        if error is None:
            self.step()
        else:
            self.end(error, RETRY_ELSEWHERE if not_begun else NO_RETRY)

    def forget_read(self):
        self.view.forget_read()
        self.reader = None

    # -- writing, and the end -----------------------------------------------------------------

    cdef int write(self, list changes) except -1:
        cdef Request request
        self.view.end(changes)
        try:
            if self.task.is_noted:
                self.task.before_write(self.reply)
            request = self.coordinator.write_changes(
                changes, self.levels.write, self.levels.write_timeout_ms, WriteSink(self),
                self.levels.flags | (SOLE if self.view.builds_on_value else 0))
        except (StoreError, ValueError) as error:
            return self.end(refusal_for(error))
        return 0 if request.cold else self.unlock()

    cdef int write_done(self, Request request) except -1:
        self.view.settle(request.changes)
        if self.view.overruled and request.touched:
            self.coordinator.note_overruled(self.view.overruled)
        if request.result == SUCCESS:
            return self.end(None)
        return self.end(request.text, RETRY_ELSEWHERE if request.not_begun else NO_RETRY)

    cdef int unlock(self) except -1:
        if self.locked:
            self.locked = False
            if self.view.used is not None:     # the next command must not see what its last run has changed
                self.view.used.begin()
            self.locks.release(self.keys)
        return 0

    cdef int end(self, error, Retry retry=NO_RETRY) except -1:
        cdef Task task = self.task
        if task is None:
            return 0
        self.task = self.reader = None
        if retry != NO_RETRY:
            self.retry = retry
        self.locks.running.pop(self, None)
        self.cancel_timer()
        self.view.close()
        reply, self.reply = self.reply, None
        try:
            if error is not None:
                task.ended(self, None, as_failure(error))
            else:
                task.ended(self, settled(reply) if self.view.late else reply, None)
        finally:
            self.unlock()
        return 0


cdef Levels prolonged(Levels levels, uint64_t took_ms):
    """Time-outs count from the start of their turn, which a long run has used up. Its writes must not wait
    for the next turn, since a plain write of their keys could then come in between unseen."""
    return Levels(levels.read, levels.write, levels.read_timeout_ms, levels.write_timeout_ms + took_ms,
                  levels.flags)


cdef int work_of(Execution execution) except -1:
    """Return what the busy signal says about a logged command, should it take long (Roster.work)."""
    cdef int slot = slot_of(execution.key)
    cdef bytes key
    if len(execution.locks.running) != 1 or execution.leader.queue:
        return slot
    for key in execution.keys:
        if unit_of(key) != slot and <unsigned char>key[DATABASE_AT] != RECEIPTS:
            return slot
    return slot | CONFINED


cdef object refusal_for(error):
    """Return the Failure for a StoreError or ValueError that came before anything was written."""
    text = error.text if isinstance(error, StoreError) else f"ERR {error}"
    return text if isinstance(text, Failure) else Failure(text, True)


cdef bint is_too_large(list changes) except -1:
    cdef Py_ssize_t size = bytes_in(changes)
    if size + VERSION_BYTES * len(changes) > <Py_ssize_t>write_limit.BYTES_MAX:
        return True
    return size > RECORD_BYTES_MAX and any([change.size > RECORD_BYTES_MAX for change in changes])


cdef Py_ssize_t bytes_in(list changes) except -1:
    cdef Version change
    cdef Py_ssize_t total = 0
    for change in changes:
        total += PyBytes_GET_SIZE(change.key) + PyBytes_GET_SIZE(change.value)
    return total
