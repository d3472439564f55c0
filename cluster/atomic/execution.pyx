"""The run of a command, transaction or batch at the coordinator of its keys.

    start    be the leader, and lock the keys
    begin    read the keys that the task will certainly need
    step     run the task. If it lacks a key, read that and run it again
    commit   hand its writes to the commit log (logged.pyx), or straight to the replicas (unlogged.pyx)
    end      give the task its reply

Under the read lease (leases/leases.pyx) no other node has to be asked, and one run is enough. Without
it, the tasks that wait for a key share their reads (shared_reads.pyx). A script then finds its keys in one
run on this node's records, has them confirmed together (bulk_reader.pyx), and runs a second time.

Once a step of a task has taken long, it keeps the lead and its waiters until it ends (long_command.py).

A task may touch more keys than it names, of the same slot or whole database (placement/keys.pyx). It locks
them before it waits for anything. Where others use one, it lets go of all that it has, since they might wait
for that, and begins anew when it can have all.

A task waits for what a log other than its own has staged of its keys, so that commands at different levels
still see each other where one node runs them all.

A task that nobody waits for any more is dropped before it reads or runs. That alone does not save an
overloaded key: the first task in its queue that is still wanted has almost no time left, and expires during
its read, as does each one after it. So a task that has had its keys in vain takes with it the waiters that
are about to expire. A task of this node's own client needs no such rule, since it leaves the queue while it
still has a whole time-out (bus/deadline.pyx).

At a distance a queue can outlast a Deadline, since each turn may take a round trip. So the turns of a long
queue renew the Deadlines of its waiters. That moves no cut-off: an attempt that expires is sent again. A
queue that fits into a Deadline renews none, because the added time would only be spent on faults.

These invariants are checked, and a broken one halts the node (Environment.halt):

    a task asks for its keys only while it has none, and frees only keys that are locked
    it runs and commits only while it has its keys
    once its writes may take effect, it does not run again, and is not said to have done nothing
"""

from cluster.atomic import write_limit
from cluster.atomic.bulk_reader import reader_class_for
from cluster.atomic.command_time cimport command_time_ms
from cluster.atomic.large import LargeCollections, MustLock
from cluster.atomic.logged_view cimport logged_view
from cluster.atomic.long_command import LONG_STEP_MS, LongCommand
from cluster.atomic.mark_waits import RESERVED
from cluster.atomic.view cimport unlogged_view
from cluster.bus.deadline import is_brief_work
from cluster.bus.deadline cimport Waits
from cluster.bus.roster cimport Roster
from cluster.bus.transfer cimport transfer_ms
from cluster.bus.waits cimport FOR_LOCK, THIS_NODE, begin_wait, end_wait, subject_of, swap_ending
from cluster.bus.wire cimport STRICT
from cluster.commits.leader cimport VERSION_BYTES, Entry, Leader, Outcome
from cluster.errors import DamagedStore, NeedsDisk, StoreError
from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, unit_of
from cluster.quorum import outcome
from cluster.quorum import levels as level_codes
from cluster.quorum.failure import Failure, as_failure, refusal
from cluster.quorum.levels import BadLevel, is_majority, overwriting_read_level
from cluster.quorum.need cimport Need
from cluster.requests.reads cimport SHOWS_ANY
from cluster.storage.replica cimport slot_of
from cluster.versions.causal import settled
from cluster.versions.hlc cimport LOGICAL_BITS, Clock
from cluster.versions.version cimport Version
from cpython.bytes cimport PyBytes_GET_SIZE

from cluster.branches import reached

cdef uint64_t long_step_ms = LONG_STEP_MS
cdef int QUORUM = level_codes.QUORUM, SERIAL = level_codes.SERIAL
STUCK = refusal("TIMEOUT earlier commands of this key still wait for its replicas")
IN_USE = refusal("ERR others use some of these keys")
TOO_MANY = Failure("BUSY too many commands wait for keys that are in use", True)
APART = refusal("CROSSSLOT on a cluster a command changes keys of one slot, or of one database that is whole "
                "(directive cluster-whole-databases)")
BROKEN = Failure("ERR internal error, see the server's log", False)      # a bug must not keep keys locked
RUNS_MAX = 100
USUAL_RUNS = 2                       # a task that needs more keeps finding new keys, which is progress
RUNS_PER_KEY = 3                     # beyond RUNS_MAX, within the time-out: a large collection takes its own
TOO_MANY_RUNS = refusal("ERR on a cluster this command, script or transaction needs too many rounds of "
                        "reading: let it use fewer keys")
FOREIGN_LOOK_MS = 1
TURNS_LEFT_MIN = 4                   # after a wasted turn, a waiter needs the time for so many like it
LONG_QUEUE_TIMEOUTS = 1.5            # a queue that takes less leaves a Deadline room for an election
cdef Py_ssize_t RECORD_BYTES_MAX = write_limit.RECORD_BYTES_MAX
cdef tuple keys_ahead = (None,)      # how many keys are asked for after each of the first runs; None: all


def expect_long_values(bint are_expected):
    """A batch ends after a few long values, so most of what it would read ahead would be read in vain. While
    this process meets such values, tasks therefore read ahead in growing steps."""
    global keys_ahead
    keys_ahead = (2, 16, None) if are_expected else (None,)


cdef class Execution(Proposer):
    """The run of one Task, from `start` to `Task.ended`. A subclass commits its writes."""

    def __init__(self, Coordinator coordinator, Locks locks, Task task):
        self.prepare(coordinator, locks, task)

    cdef int prepare(self, Coordinator coordinator, Locks locks, Task task) except -1:
        self.coordinator, self.locks, self.task = coordinator, locks, task
        self.deadline, self.last_request = task.deadline, coordinator.requests.next_id
        self.levels, self.leader, self.read_level = task.levels, task.leader, task.levels.read
        self.keys = {key: None for key in task.keys}
        self.key = task.keys[0] if task.keys else None
        cdef dict locked = None if task.gathers else self.keys
        if task.leader is None:
            self.view = unlogged_view(coordinator, locked)
        else:
            self.view = logged_view(coordinator, locked, task.leader)
        self.view.pair_bytes_max, self.view.siblings_max = task.pair_bytes_max, task.siblings_max
        self.view.large_class = LargeCollections
        return 0

    cpdef start(self):
        if self.task is None or (self.keys and not self.is_its_place()):
            return
        if self.locked:
            self.halt("a command asks for its keys while it has them")
        end_wait(&self.deadline.waits, self.coordinator.env)
        if not self.has_leader():
            return
        self.locked = self.locks.acquire_for(self, self.keys)
        if self.locked:
            if self.keys:
                self.locks.running[self] = self.partitions()
                self.locks.set_timer()
            self.begin_locked()
        elif self.task.is_impatient and not names_one_key(self):
            self.end(IN_USE)
        elif not self.locks.wait(self):
            self.end(TOO_MANY)
        else:
            if self.locks.shared_reads is not None and asks_others(self):
                self.shares_reads = True
                self.locks.shared_reads.add_waiter(self)
            begin_wait(&self.deadline.waits, self.coordinator.env, FOR_LOCK)

    def resume(self):
        """The keys are free that it has waited for."""
        self.end_if_stuck()
        if not self.drop_if_unwanted():
            self.start()

    def is_upkeep(self):
        return self.task is not None and self.task.is_upkeep()

    def end_if_stuck(self):
        """It waits for its keys, and does so for as long as an attempt may begin. While a replica is
        busy the sender goes on waiting, and would only use up its attempts."""
        self.allow_for_entries()
        if not self.deadline.may_begin(self.coordinator.roster, self.plan):
            self.end(STUCK)
        elif not self.coordinator.roster.is_patient(self.plan):
            self.drop_if_unwanted()

    def end_if_expiring(self, span_ms):
        """It waits for its keys, and is dropped unless it will still be wanted after so long."""
        if self.task is not None and self.task.expires_within(span_ms):
            self.end(outcome.GIVEN_UP)

    def note_progress(self):
        """It works through much data, in short steps."""
        if self.long_command is not None:
            self.long_command.note_work(0)
        self.report_progress()

    def report_progress(self):
        """Keep its sender waiting. Once it has worked for half a time-out, those who wait for its keys go on
        waiting, too. A first step alone must not put them off, since each of them may fail after its own."""
        cdef uint64_t worked_ms = self.coordinator.env.steady_ms() - self.began_ms
        cdef bint is_brief = self.has_worked_briefly()
        if is_brief:
            self.deadline.extend(self.coordinator.roster, 0)
            self.task.prolong_attempt()
        else:
            self.task.prolong()
        if self in self.locks.running and 2 * worked_ms > self.coordinator.defaults.write_timeout_ms:
            reached("progress prolongs a command")
            self.locks.working.add(self)
            if is_brief:
                self.locks.note_distant_turn(self.keys, worked_ms)

    def has_worked_briefly(self):
        return is_brief_work(self.coordinator.roster, self.coordinator.env.steady_ms() - self.began_ms,
                             self.coordinator.defaults.write_timeout_ms)

    def prolong_wait(self, bint is_brief):
        """The command that has one of its keys makes progress. A client with a short time-out keeps that."""
        if self.task is None or self.coordinator.defaults.is_short(self.levels.write_timeout_ms):
            return
        if is_brief:
            self.task.prolong_attempt()
        else:
            self.task.prolong()

    def allow_for_queue(self, queue_ms):
        """A command before it has had a distant turn. At that pace the whole queue takes so long."""
        if queue_ms > LONG_QUEUE_TIMEOUTS * self.coordinator.defaults.write_timeout_ms and (
                self.deadline.renew_in_queue(self.coordinator.roster, self.levels.write_timeout_ms)):
            self.task.keep_sender_waiting()

    def note_release(self):
        """It waits to hold a key that a transaction releases now. Only its age decides its turn."""
        self.task.waited_ms = 0
        if self.coordinator.roster.farthest_ms and (
                self.deadline.renew_in_queue(self.coordinator.roster, self.levels.write_timeout_ms)):
            self.task.keep_sender_waiting()

    def end_if_overdue(self):
        """It has had its keys. Without a log it only waits for requests. Its own end by its Deadline, but a
        read that it shares does not."""
        cdef Roster roster = self.coordinator.roster
        if self.shares_reads and self.reader is not None and self.reader.outstanding and (
                not self.deadline.remaining_ms(roster) and self.deadline.is_over(roster, self.plan)):
            self.end(outcome.GIVEN_UP)

    def allow_for_entries(self):
        """Long entries in flight hold up the commands behind them."""
        if self.leader is not None and (needed_ms := transfer_ms(self.leader.queued_bytes)):
            self.deadline.extend(self.coordinator.roster, needed_ms)

    def abandon(self):
        """An exception elsewhere may have dropped the callback that it waits for, with its keys locked."""
        self.end(BROKEN)

    cpdef begin(self):
        """Read what the task needs, and run it. Precondition: its keys are locked."""
        cdef View view = self.view
        self.began_ms = self.coordinator.env.steady_ms()
        if self.drop_if_unwanted():
            return
        end_wait(&self.deadline.waits, self.coordinator.env)
        view.ask(self.read_level, self)
        if view.source.must_wait():
            begin_wait(&self.deadline.waits, self.coordinator.env, FOR_LOCK)
            self.coordinator.env.call_later(FOREIGN_LOOK_MS, self.begin)
            return
        if self.defers_reading():
            return
        view.source.look_ahead(self.task.reads)
        if self.leader is not None and (self.task.runs_script or view.reads.lacks()):
            self.widen_first_read()
        if view.reads.lacks():
            self.read_wanted()             # at first, or what it came to before others were in its way
        else:
            self.step()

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
        self.view.source.whole = self.read_level == QUORUM or is_majority(self.read_level, plan.count)
        return True

    cdef object partitions(self):
        return self.plan.partition,

    # -- what depends on how it commits -------------------------------------------------------

    cdef bint has_leader(self) except -1:
        """Return whether this node may run the task. If not, it has ended, or `start` is called again."""
        return True

    cdef int begin_locked(self) except -1:
        """Go on now that the keys are locked."""
        self.begin()
        return 0

    cdef bint defers_reading(self) except -1:
        """Return whether `begin` has to wait for something, and is called again."""
        return False

    cdef int complete_writes(self) except -1:
        """Add to the writes of a run that has seen plain writes (seen_writes.pyx)."""
        return 0

    cdef int end_reading(self) except -1:
        """End a task that writes nothing, with its reply or its `failure`."""
        return self.end(self.failure)

    cdef int commit(self, list changes, uint64_t read_ms) except -1:
        """Store the task's writes, and end it. `read_ms` of its time went into reading."""
        raise NotImplementedError

    cdef int fail_loading(self, error) except -1:
        """End the task, because the items of a large collection cannot be had."""
        failure = refusal_for(error)
        if isinstance(error, DamagedStore) and self.leaves_to_others(error):
            return 0
        return self.end(failure, RETRY_MOVED if failure is outcome.MOVED_ON else NO_RETRY)

    def leaves_to_others(self, error):
        """This replica is damaged where the task reads. Return whether it runs again, as a rule elsewhere."""
        if not self.keys:
            self.end(refusal_for(error), RETRY_LOCKED)
        elif self.plan.readable > 1:
            self.end(self.no_sound_replica(error), RETRY_ELSEWHERE)
        return self.task is None

    def no_sound_replica(self, error):
        """Return the Failure for damage. A range that is being mended only lacks the other replicas."""
        if not self.coordinator.env.store.losses():
            return refusal_for(error)
        why = error.text.removeprefix("IOERR ")
        return refusal(f"NOQUORUM no sound replica can serve this now ({why})", as_failure(error.text).cause)

    # -- running ------------------------------------------------------------------------------

    cpdef step(self):
        """Run it, as far as what is read allows. At level SERIAL keys expire by the timestamps however far
        ahead these are, since they never go back from one leader to the next."""
        cdef Clock clock = self.coordinator.clock
        cdef uint64_t now_ms = clock.now_ms
        end_wait(&self.deadline.waits, self.coordinator.env)
        if self.levels.read == SERIAL or self.levels.write == SERIAL:
            clock.now_ms = max(now_ms, clock.last >> LOGICAL_BITS)
        elif self.keys:
            clock.now_ms = command_time_ms(clock)
        try:
            self.run_once()
        except Exception:
            self.end(BROKEN)
            raise
        finally:
            clock.now_ms = now_ms

    cdef run_once(self):
        cdef View view = self.view
        cdef uint64_t read_ms = self.coordinator.env.steady_ms() - self.began_ms
        if view.used is not None and view.used.has_loaded:
            read_ms = 0                    # that counts as a long run
        self.check_may_run()
        if not self.try_run():
            return
        if self.reader is not None and self.keys and self.locks.waiting:
            note_turn(self, read_ms)
        if view.overlay.seen_writes is not None and self.failure is None:
            self.complete_writes()
        cdef list changes = None if self.failure is not None else view.changes()
        if not changes:
            self.end_reading()
            return
        if self.keys and not self.may_change(view.overlay.written):
            return
        if is_too_large(view, changes):
            self.end(write_limit.TOO_LARGE)
            return
        self.commit(changes, read_ms)

    cdef int check_may_run(self) except -1:
        if self.may_take_effect:
            self.halt("a command runs again although its writes may take effect")
        if not self.locked or not self.locks.are_held(self.keys):
            self.halt("a command runs or commits without the locks of its keys")
        return 0

    def halt(self, str invariant):
        """Raise BrokenInvariant. The client gets an error that promises nothing."""
        try:
            self.coordinator.env.halt(invariant)
        finally:
            self.end(BROKEN)

    cdef int prolong_after(self, uint64_t read_ms) except -1:
        """Time-outs count from the start of their turn, which a long run has used up. Its writes must not
        wait for the next turn, since a plain write of their keys could then come in between unseen."""
        cdef Levels levels = self.levels
        cdef uint64_t run_ms = self.coordinator.env.steady_ms() - self.began_ms - read_ms
        self.note_step(run_ms)
        if 2 * run_ms > levels.write_timeout_ms:
            self.deadline.extend(self.coordinator.roster, run_ms)
            self.levels = type(levels)(levels.read, levels.write, levels.read_timeout_ms,
                                       levels.write_timeout_ms + run_ms, levels.flags)
        return 0

    cdef int note_step(self, uint64_t step_ms) except -1:
        """It has held up the event loop for so long."""
        if self.long_command is None and step_ms >= long_step_ms and self.keys:
            self.long_command = LongCommand(self, slot_of(self.key), self.elections())
        if self.long_command is not None:
            self.long_command.note_work(step_ms)
        return 0

    def elections(self):
        """Return the Elections of the logs that it goes through."""
        return [] if self.leader is None else [self.leader.election]

    cdef bint try_run(self) except -1:
        """Run the task, and note its reply or failure. Return False if it has to run again, which is then
        arranged."""
        cdef View view = self.view
        self.runs += 1
        if self.keys and (view.reads.states or view.reads.dropped or self.runs > 1):
            view.reads.may_guess = True
        view.begin()
        self.failure, self.retry = None, NO_RETRY
        try:
            try:
                self.reply = self.task.run(view)
            finally:
                self.note_step(self.coordinator.env.steady_ms() - view.source.run_ms)
                if view.reads.wanted:
                    view.drop_guesses()
            if view.used is not None and not view.reads.lacks():
                view.finish()
        except NeedsDisk:
            if view.overlay.held_key is not None:
                self.wait_for_mark()
                return False
            self.look_ahead()
            if view.used is None or not view.used.is_loading:
                self.read_wanted()
            elif self.lock_more(view.reads.states):
                self.load()
            return False
        except (StoreError, ValueError) as error:
            if isinstance(error, DamagedStore) and self.leaves_to_others(error):
                return False
            self.failure = refusal_for(error)
            if isinstance(error, MustLock) and not self.keys:
                self.retry = RETRY_LOCKED
            elif self.failure is outcome.MOVED_ON:
                self.end(self.failure, RETRY_MOVED)
                return False
        if view.reads.lacks():                   # it was run on guesses
            self.look_ahead()
            self.read_wanted()
            return False
        if self.keys and view.source.is_outdated():
            if self.lock_more(view.reads.states):
                self.forget_read()
                self.coordinator.env.call_later(FOREIGN_LOOK_MS, self.begin)
            return False
        if self.coordinator.replica.pinned and self.failure is None and self.meets_pin():
            self.wait_for_mark()
            return False
        return True

    def meets_pin(self):
        """Return whether the last run has written a key that a transaction has pinned, and note that."""
        cdef dict pinned = self.coordinator.replica.pinned
        for key in self.view.overlay.written:
            if key in pinned and self.locks.mark_waits.is_delayed_by(pinned[key], self):
                reached("a write waits for a pin")
                self.view.overlay.held_key, self.view.overlay.held_lane = key, RESERVED
                return True
        return False

    def wait_for_mark(self):
        """A transaction holds a key of the last run. Its next step needs the locks of this task."""
        key, lane = self.view.overlay.held_key, self.view.overlay.held_lane
        if not self.keys:
            self.end(IN_USE, RETRY_LOCKED)
        elif self.task.is_impatient and not names_one_key(self):
            self.end(IN_USE)
        elif not self.locks.mark_waits.add(self, key, lane):
            self.end(TOO_MANY)
        else:
            begin_wait(&self.deadline.waits, self.coordinator.env, FOR_LOCK)
            del self.locks.running[self]
            self.runs = 0
            self.view.reads.copies = self.view.reads.wanted_copies = None
            self.forget_read()
            self.unlock()

    # -- keys that it did not name ------------------------------------------------------------

    cdef bint may_change(self, dict keys) except -1:
        """Lock those that it writes without having read them. False: it has ended, or begins anew."""
        if self.has_all(keys):
            return True
        if not self.lock_more(keys):
            return False
        if not self.has_all(keys):
            self.end(APART)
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
        if <unsigned char>key[DATABASE_AT] == RECEIPTS or key in self.keys:
            return True
        for named in self.task.keys:
            if unit_of(named) == unit:
                return True
        return False

    def lock_at_once(self, key):
        """False: somebody else has it, or it lies elsewhere."""
        return bool(self.keys) and self.is_in_scope(key) and self.locks.acquire_more(self.keys, [key])

    def lock_more(self, touched):
        """Lock what it has come to, as far as that lies together with what it has. False: it has lost all,
        and begins anew when nobody else uses any of it. A run reads this node's keys without their locks, so
        this must precede every wait."""
        cdef list more = [key for key in touched if key not in self.keys and self.is_in_scope(key)]
        if not more or self.locks.acquire_more(self.keys, more):
            return True
        self.unlock()
        del self.locks.running[self]
        self.keys.update(dict.fromkeys(more))
        self.forget_read()
        self.start()
        return False

    # -- reading ------------------------------------------------------------------------------

    def read_wanted(self):
        if self.task is None:              # it has ended while it was loading
            return
        wanted = self.view.reads.unread
        copied = [key for key in self.view.reads.wanted_copies or () if key not in self.view.reads.copies]
        if not (wanted or copied) and self.runs <= len(keys_ahead) and (
                self.view.reads.wanted or self.view.reads.waits_for_disk):
            self.step()                    # `look_ahead` has found at hand what the last run has missed
            return
        if not (wanted or copied):
            self.end(refusal("ERR internal error: a command asks for nothing and cannot go on"))
            return
        if self.runs > RUNS_MAX and (
                self.runs > RUNS_MAX + RUNS_PER_KEY * len(self.task.keys)
                or (self.coordinator.env.steady_ms() - self.began_ms > self.levels.write_timeout_ms
                    and not self.task.ends_transaction())):
            self.end(TOO_MANY_RUNS)
            return
        if self.runs and self.task.runs_script:
            self.view.source.want_used(self.long_command is not None)
            wanted = self.view.reads.unread
        if not self.lock_more((*self.view.reads.states, *wanted)):
            return
        level = self.read_level
        if self.reads_only_stamps():
            level = overwriting_read_level(level, self.levels.write, max(self.leader.plan.set_sizes()))
        self.reader = reader_class_for(wanted)(self.coordinator, self.view, self.keys, level,
                                               self.levels.read_timeout_ms, self.deadline, self.read_flags())
        self.notice_waiters()
        if self.shares_reads and level == self.read_level:
            self.reader.shared_reads = self.locks.shared_reads
        self.reader.read(wanted, copied, self.read_ended)
        if self.shares_reads:
            self.locks.shared_reads.read_along_with(self)

    def notice_waiters(self):
        """A task that has not waited shares reads with those that wait behind it."""
        if self.keys and self.locks.shared_reads is not None and self.locks.shared_reads.waiters:
            self.shares_reads = True

    cdef int read_flags(self) except -1:
        return self.levels.flags | (SHOWS_ANY * self.task.shows_any if self.leader is None else STRICT)

    def has_shared_read(self, bytes key):
        """Return whether a shared read lets the present run take a stored key from this node's replica."""
        return self.shares_reads and self.locks.shared_reads.covers(self, key, self.view.source.run_ms)

    def widen_first_read(self):
        """Ask for the keys of a batch before its first run. Otherwise a long script would run in vain, and
        the read of a receipt would take a round trip of its own."""
        if asks_others(self) and not self.task.defers_reads():
            count = None if self.task.runs_script else keys_ahead[0]
            self.view.source.look_ahead(self.further_keys()[:count])

    def further_keys(self):
        """Return more keys that the task may ask for. Without a lease, a log also reads those that are only
        overwritten, for their stamps."""
        if self.leader is not None and asks_others(self) and not (
                self.plan.need(self.read_level, False).leased
                and self.coordinator.leases.holder.covers_clocks(self.plan, self.view.source.run_ms)):
            return self.task.named_keys()
        return self.task.further_reads()

    def look_ahead(self):
        """After the first run, ask for the other keys of the task along with those that it lacks."""
        if self.runs <= len(keys_ahead) and not self.reads_only_stamps():
            self.view.source.look_ahead(self.further_keys()[:keys_ahead[self.runs - 1]])

    def reads_only_stamps(self):
        """Return whether what it lacks is not shown to the task, and so may not need its read level."""
        return (self.leader is not None and self.read_level != self.leader.level
                and self.view.reads.lacks_only_stamps())

    def load(self):
        """Wait for the items of a large collection (large.pyx), and then run again."""
        if self.task is None:
            return
        try:
            is_ready = self.view.used.load(self.load)
        except (StoreError, ValueError) as error:
            self.fail_loading(error)
        except Exception:
            self.end(BROKEN)
            raise
        else:
            if is_ready and not self.drop_if_unwanted():
                self.run_loaded()

    def run_loaded(self):
        """A long script first reads the keys that it has used, since their lease may have run out."""
        cdef bint was_long = self.long_command is not None and self.task.runs_script
        if was_long:
            self.view.source.want_used(True)
        if was_long and self.view.reads.lacks():
            self.read_wanted()
        else:
            self.view.source.catch_up()
            self.step()

    def note_wait(self, int awaited, int member=THIS_NODE):
        """Name what its large collections wait for from now on (bus/waits.pyx)."""
        end_wait(&self.deadline.waits, self.coordinator.env)
        self.deadline.waits.awaited = subject_of(awaited, member)

    def read_ended(self, error, not_begun):
        """The KeyReader has everything that was wanted, or has failed."""
        if self.task is None or (error is None and self.drop_if_unwanted()):
            return
        self.notice_waiters()
        if error is None and self.runs > USUAL_RUNS:
            self.deadline.extend(self.coordinator.roster,
                                 0 if self.has_worked_briefly() else self.deadline.span_ms)
        if error is None and self.leader is not None and self.leader.is_window_full():
            (<Entry>self.leader.queue[-1]).add_reader(WindowWaiter(self))
        elif error is None:
            self.step()
        elif not_begun or (self.leader is not None and as_failure(error).code == "NOQUORUM"):
            if not not_begun:
                reached("a leader loses its majority while it reads")
            self.end(error, RETRY_ELSEWHERE)               # the next replica may still reach a majority
        else:
            self.end(error)

    def forget_read(self):
        if self.task is not None and self.task.runs_script:
            self.view.source.want_used(self.long_command is not None)
        self.view.forget_read()
        self.reader = None

    # -- the end ------------------------------------------------------------------------------

    cdef bint drop_if_unwanted(self) except -1:
        """End the task if nobody waits for it, and return whether it has ended."""
        if self.task is not None and not self.task.is_wanted() and not self.task.is_read_wanted(
                self.runs > 0 or self.reader is not None):
            self.give_up()
        return self.task is None

    def give_up(self):
        """End a task that is no longer wanted, and those behind it that would expire in the same way."""
        cdef uint64_t wasted_ms = self.coordinator.env.steady_ms() - self.began_ms
        if self.locked and self.keys and wasted_ms and not self.coordinator.roster.is_patient(self.plan):
            self.locks.end_expiring(self.keys, TURNS_LEFT_MIN * wasted_ms)
        self.end(outcome.GIVEN_UP)

    cdef int unlock(self) except -1:
        if self.shares_reads:
            self.locks.shared_reads.remove_waiter(self)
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
        if self.may_take_effect and error is not None and (retry != NO_RETRY or as_failure(error).definite):
            self.halt(f"a command whose writes may take effect ends with: {error}")
        self.task = self.reader = self.long_command = None
        if retry != NO_RETRY:
            self.retry = retry
        self.locks.running.pop(self, None)
        self.view.close()
        reply, self.reply = self.reply, None
        end_wait(&self.deadline.waits, self.coordinator.env)
        cdef Waits* outer = swap_ending(&self.deadline.waits)
        try:
            if error is not None:
                task.ended(self, None, as_failure(error))
            else:
                task.ended(self, settled(reply) if self.view.overlay.late else reply, None)
        finally:
            swap_ending(outer)
            self.unlock()
        return 0


cdef class WindowWaiter(Proposer):
    """Commands that had to read have all begun while the leader's window was open. They run by turns, as
    if their reads had taken longer."""

    cdef Execution execution

    def __init__(self, Execution execution):
        self.execution = execution

    cdef int decided(self, Leader leader, Outcome result, object error) except -1:
        if self.execution.task is not None:
            self.execution.view.source.catch_up()
            self.execution.read_ended(None, False)
        return 0


cdef int note_turn(Execution execution, uint64_t read_ms) except -1:
    """Report a turn that has read from distant replicas. More than a round trip for each run is not due to
    the distance, and does not count."""
    cdef uint64_t distance_ms = execution.coordinator.roster.distance_at(execution.plan, execution.read_level)
    if 0 < distance_ms <= 2 * read_ms:
        execution.locks.note_distant_turn(execution.keys, min(read_ms, execution.runs * distance_ms))
    return 0


cdef object refusal_for(error):
    """Return the Failure for a StoreError or ValueError that came before anything was written."""
    text = error.text if isinstance(error, StoreError) else f"ERR {error}"
    return text if isinstance(text, Failure) else Failure(text, True)


cdef bint is_too_large(View view, list changes) except -1:
    cdef Py_ssize_t size = bytes_in(changes)
    cdef Py_ssize_t entry_bytes = size + VERSION_BYTES * len(changes)
    if entry_bytes > <Py_ssize_t>write_limit.BYTES_MAX and entry_bytes > view.write_bytes_max():
        return True
    return size > RECORD_BYTES_MAX and any([change.size > RECORD_BYTES_MAX for change in changes])


cdef Py_ssize_t bytes_in(list changes) except -1:
    cdef Version change
    cdef Py_ssize_t total = 0
    for change in changes:
        total += PyBytes_GET_SIZE(change.key) + PyBytes_GET_SIZE(change.value)
    return total


cdef bint names_one_key(Execution execution) except -1:
    """Return whether all commands of a task use the same key, so that each would wait for it anyway."""
    return len(execution.partitions()) == 1 and len(set(execution.task.named_keys())) == 1


cdef bint asks_others(Execution execution) except -1:
    """Return whether a task with keys may have to ask other replicas for some of them."""
    cdef Need need
    try:
        need = execution.plan.need(execution.read_level, False)
    except BadLevel:                       # its read will report that
        return False
    return not need.met(1 << execution.plan.mine) and not (
        need.leased and execution.coordinator.leases.holder.covers_partitions(execution.partitions()))
