"""Commands that read and then write, run at the preferred coordinator of their keys.

    lock the keys -> run; whatever it asks for is read from a quorum, then it is run again
                  -> its writes go to the replicas as one bundle -> the reply, when the level is met

Where this node answers reads alone (leases/leases.pyx) nothing has to be asked, and one run is enough.

One command at a time per key and coordinator: while nodes agree on who that is, INCR is exact. When they do
not, two coordinators may run. So a replica says whether a write met another one that its writer had not
seen, and such a replica does not count: of two commands that did not see each other at most one gets
its majority, and only that one is acknowledged. The other client is told that the outcome is unknown. What a
later command finds as siblings is decided by the greatest dot, and the journal has the rest.

A command may touch more keys than it names, of the same slot or whole database (placement/keys.pyx): a script
does, or SORT with BY. It locks them as it comes to them. Where others use one, it lets go of all that it has,
since they might wait for that, and begins anew when it can have all.

The lock is let go as soon as this node has stored the writes itself: whoever comes next reads this
replica among others, and so sees them. It is kept while they wait for a cold block. A command whose
own replica refuses the write (a full disk) fails as a whole, and nothing is sent: what an actor
ships it must have stored. And what it has stored it must ship: its next dot covers all its earlier
ones, so a version that only this node has would be lost if the quorum was met without it (its
block was cold, and two others were faster). Then its own replica is read as well.

What was read is built on for LEASE_MS. A process that was frozen, or cut off, between reading and writing
would else write what was true before others took its place: a stale counter under the newest dot. The
lease is shorter than the silence after which somebody else may coordinate (the detector's floor, four
heartbeats of a second). It goes by the steady clock, since the time of a turn stands still while a script
runs; a run that outlasts it asks for another one (renewal.py).
"""

from collections import deque
from functools import partial

from cluster.atomic.handover import LEASE_MS, Handover
from cluster.atomic.known import Known
from cluster.atomic.leaves import MustLock
from cluster.atomic.renewal import Renewal
from cluster.atomic.settled import Settled
from cluster.atomic.view import state_of_nothing
from cluster.bus.results cimport SUCCESS
from cluster.bus.wire cimport SOLE
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys cimport is_leaf, unit_of
from cluster.quorum.levels import QUORUM, is_majority
from cluster.requests.request cimport Sink
from cluster.versions.causal import Copy, settled
from cluster.versions.state cimport State, from_record, merge
from cluster.versions.version cimport Version
from cpython.bytes cimport PyBytes_GET_SIZE

WAITERS_MAX = 10_000
FROM_LONG_AGO = (f"TIMEOUT it took longer than {LEASE_MS} ms, and others may have written meanwhile; "
                 "nothing was done")
WAIT_MS_MIN = 1000                   # for keys, however short the time-out is
STUCK = "TIMEOUT earlier commands of this key still wait for its replicas; nothing was done"
MOVED_ON = "CLUSTERDOWN another node runs the commands of this key now; nothing was done"
GIVEN_UP = "TIMEOUT nobody waits for the reply any more; nothing was done"
APART = ("CROSSSLOT on a cluster a command changes keys of one slot, or of one database that is whole "
         "(directive cluster-whole-databases); nothing was done")
RUNS_MAX = 100
IN_USE = "ERR others use some of these keys; nothing was done"
BUNDLE_BYTES_MAX = 60 << 20          # of what is written at once; frames between nodes have an end
TOO_LARGE = (f"ERR on a cluster one command, or a transaction, writes at most {BUNDLE_BYTES_MAX >> 20} MB; "
             "nothing was done")


cdef class Locks:
    """Keys in use, and who waits for them. An Execution gets all its keys or none. `known`: large collections
    that belong to such keys, `settled`: versions that most replicas have."""

    def __init__(self, coordinator):
        self.known, self.settled = Known(), Settled()
        self.held, self.waiting = {}, 0                     # key -> those who wait, None for nobody
        self.running = coordinator.remote.running           # partition -> executions that have had their keys
        self.handover = Handover(coordinator)

    cpdef bint acquire(self, execution) except -1:
        """True: it has its keys. False: it waits, `start` is called later. Raises StoreError."""
        keys = execution.keys
        for key in keys:
            if key in self.held:
                if not execution.waits:
                    raise StoreError(IN_USE)
                if self.waiting >= WAITERS_MAX:
                    raise StoreError("BUSY too many commands wait for keys that are in use")
                self.waiting += 1
                self.queue_of(key).append(execution)
                return False
        for key in keys:
            self.held[key] = None
        return True

    def queue_of(self, key):
        if self.held[key] is None:
            self.held[key] = deque()
        return self.held[key]

    def acquire_more(self, keys):
        """The same for an execution that has some already: it never waits, and gets all of these or none."""
        if any(key in self.held for key in keys):
            return False
        self.held.update(dict.fromkeys(keys))
        return True

    def end_overdue(self, keys):
        """These could not be read. Else all who wait would take a time-out each, one after the other."""
        for execution in [execution for key in keys for execution in self.held.get(key) or ()]:
            execution.end_if_overdue()

    cdef begin(self, partition):
        self.running[partition] = self.running.get(partition, 0) + 1

    cdef end(self, partition):
        self.running[partition] -= 1
        if not self.running[partition]:
            del self.running[partition]

    cpdef release(self, keys):
        """Let the keys go; whoever waited for them tries again, in order, until somebody has the key."""
        for key, queue in [(key, self.held.pop(key)) for key in keys]:
            while queue:
                if key in self.held:
                    self.queue_of(key).extend(queue)
                    break
                self.waiting -= 1
                queue.popleft().start()


cdef class ReadSink(Sink):
    cdef Execution execution
    cdef object key

    def __init__(self, execution, key):
        self.execution, self.key = execution, key

    def finished(self, request):
        self.execution.read_done(self.key, request)


cdef class MoreSink(Sink):
    """Single replicas of a key, `count` of them, beside the `state` that a quorum gave."""

    cdef Execution execution
    cdef object key
    cdef State state
    cdef int count
    cdef str error

    def __init__(self, execution, key, state, count):
        self.execution, self.key, self.state, self.count = execution, key, state, count

    def finished(self, request):
        self.count -= 1
        if request.succeeded:
            self.state = merge(self.state, state_in(request))
        else:
            self.error = request.text
        if self.count == 0 and self.error is None:
            self.execution.take_state(self.key, self.state)
        elif self.count == 0:
            self.execution.more_failed(self.key, self.error)


class CopySink(Sink):
    """One replica's answer for View.copies."""

    def __init__(self, execution, key, position, copies):
        self.execution, self.key = execution, key
        self.position, self.copies = position, copies

    def finished(self, request):
        member = request.plan.replicas[0]
        self.copies[self.position] = (
            Copy(member, state_in(request), "") if request.succeeded
            else Copy(member, None, request.text))
        if None not in self.copies:
            self.execution.view.copies[self.key] = self.copies
            self.execution.one_read()


cdef class WriteSink(Sink):
    cdef Execution execution

    def __init__(self, execution):
        self.execution = execution

    cdef int done(self, Request request) except -1:
        self.execution.write_done(request)
        return 0


cdef class Levels:
    """What a command asks of reads and writes. `flags`: STRICT where no stand-in counts, else 0."""

    def __init__(self, read, write, read_timeout_ms, write_timeout_ms, flags=0):
        self.flags = flags
        self.read, self.write = read, write
        self.read_timeout_ms, self.write_timeout_ms = read_timeout_ms, write_timeout_ms

    cpdef bint same(self, Levels other) except -1:
        """Whether a command with these may run in one piece with one that has the others."""
        return (self.read == other.read and self.write == other.write and self.flags == other.flags
                and self.read_timeout_ms == other.read_timeout_ms
                and self.write_timeout_ms == other.write_timeout_ms)


cdef class Execution:
    """One run. `run(view)` gives the reply; `done(reply, error text or None)` is called once.

    keys        stored keys that it locks, all of one unit, of which this node has a replica; in a dict
    reads       those that it will certainly ask for: they are read before its first run
    is_wanted   whether somebody still waits for the reply; if not, nothing is written
    before_write    is told the reply before anything of it is stored or sent; may raise StoreError
    gathers     whether it may put large collections together without their lock, as they may never have been
    waits       for keys that others use; if not, it ends at once
    """

    def __init__(self, Coordinator coordinator, Locks locks, keys, run, levels, done, pair_bytes_max,
                 siblings_max, is_wanted=None, before_write=None, bint gathers=False, reads=(), waits=True):
        self.coordinator, self.locks = coordinator, locks
        self.keys = {key: None for key in keys}
        self.key = next(iter(keys), None)
        self.run, self.levels, self.done = run, levels, done
        self.view = View(coordinator.clock, coordinator.roster.actor, pair_bytes_max, siblings_max,
                         locks.known, None if gathers else self.keys, self.is_serial)
        for key in reads:
            self.view.wanted[key] = True
        self.answered, self.waits = {}, waits
        self.is_wanted, self.before_write = is_wanted, before_write

    cpdef start(self):
        if self.keys and not self.is_its_place():
            return
        try:
            self.locked = self.locks.acquire(self)
        except StoreError as error:
            self.end(error.text)
            return
        if self.locked:
            if self.keys:
                self.is_counted = True
                self.locks.begin(self.plan.partition)
            self.begin()
        elif not self.began_ms:
            self.began_ms = self.coordinator.env.steady_ms()

    def end_if_overdue(self):
        """It waits for keys whose replicas do not answer."""
        patience_ms = max(self.levels.read_timeout_ms, self.levels.write_timeout_ms, WAIT_MS_MIN)
        if self.coordinator.env.steady_ms() - self.began_ms > patience_ms:
            self.end(STUCK)

    cpdef begin(self):
        """It has its keys."""
        self.began_ms = self.coordinator.env.steady_ms()
        if not self.is_serial:
            self.view.ask(self.coordinator, self.levels.read, bool(self.keys), self.lock_at_once)
            self.view.look_at_wanted()
        if self.view.lacks():
            self.read_wanted()             # at first, or what it came to before others were in its way
        else:
            self.step()

    cpdef bint is_its_place(self) except -1:
        """Whether this node runs the commands of these keys. While it waited for them another one may have
        become the one that does; or this one, and the one before may still run some."""
        plan = self.coordinator.roster.plan_of(self.key)
        if not 0 <= plan.mine < plan.readable or (self.plan is not None and self.plan.since != plan.since):
            self.moved = True
            self.end(MOVED_ON)
            return False
        self.plan = plan
        self.view.whole = self.levels.read == QUORUM or is_majority(self.levels.read, plan.count)
        if self.done is None or plan.former < 0 or not self.locks.handover.waits(plan, self.key, self.start):
            return self.done is not None
        self.coordinator.env.call_later(self.levels.write_timeout_ms, self.give_up_waiting)
        return False

    def give_up_waiting(self):
        """For the node that ran the commands of these keys before."""
        if not self.is_counted:
            self.end(f"TIMEOUT the node that ran the commands of this key before did not answer within "
                     f"{self.levels.write_timeout_ms} ms; nothing was done")

    cpdef step(self):
        """Run it, as far as what is read allows."""
        cdef uint64_t read_ms = self.coordinator.env.steady_ms() - self.began_ms
        if self.view.used is not None:
            if self.view.used.loading is not None:
                self.load()
                return
            if self.view.used.has_loaded:
                read_ms = 0                # that counts as a long run
        self.runs += 1
        if self.keys and self.view.states:
            self.view.guessing = self.coordinator.replica
        self.view.begin()
        failure = None
        try:
            self.reply = self.run(self.view)
            if not self.view.lacks():
                self.view.finish(self.coordinator.replica.lines[self.plan.partition] if self.keys else 0)
        except NeedsDisk:
            if self.view.used is not None and self.view.used.loading is not None:
                self.view.begin()
                self.load()
            else:
                self.read_wanted()
            return
        except StoreError as error:
            failure, self.must_lock = error.text, isinstance(error, MustLock)
        except ValueError as error:
            failure = f"ERR {error}"
        if self.view.lacks():              # it was run on guesses
            self.read_wanted()
            return
        changes = [] if failure is not None else self.view.changes()
        if not self.may_end():
            return
        if not changes:
            self.end(failure)
            return
        if self.keys and not self.may_change(self.view.written):
            return
        if bytes_in(changes) > BUNDLE_BYTES_MAX:
            self.end(TOO_LARGE)
            return
        cdef uint64_t took_ms = self.coordinator.env.steady_ms() - self.began_ms
        if read_ms <= LEASE_MS < took_ms and not self.is_serial:
            self.began_ms = self.coordinator.env.steady_ms()
            Renewal(self, self.levels.flags | SOLE, partial(self.write_in_time, changes)).start()
        elif 2 * (took_ms - read_ms) > self.levels.write_timeout_ms and not self.is_serial:
            # Time-outs count from the start of their turn, and the run has used this one up.
            self.coordinator.env.call_later(0, partial(self.write_in_time, changes, True))
        else:
            self.write_in_time(changes, True)

    def write_in_time(self, changes, bint holds):
        """`holds`: nothing says that its keys have changed since they were read."""
        if not holds or self.coordinator.env.steady_ms() - self.began_ms > LEASE_MS:
            self.end(FROM_LONG_AGO)
        elif self.is_wanted is not None and not self.is_wanted():
            self.end(GIVEN_UP)
        else:
            self.write(changes)

    cpdef bint may_end(self) except -1:
        """Whether what it has read still holds; if not, it begins anew by itself."""
        return True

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

    def lock_at_once(self, key):
        """False: somebody else has it, or it lies elsewhere."""
        if not self.keys or unit_of(key) != unit_of(self.key) or not self.locks.acquire_more((key,)):
            return False
        self.keys[key] = None
        return True

    def lock_more(self, touched):
        """Lock what it has come to, as far as that lies together with what it has. False: it has lost all,
        and begins anew when nobody else uses any of it."""
        more = [key for key in touched if key not in self.keys and unit_of(key) == unit_of(self.key)]
        if not more or self.locks.acquire_more(more):
            self.keys.update(dict.fromkeys(more))
            return True
        self.unlock()
        self.locks.end(self.plan.partition)
        self.is_counted = False
        self.keys.update(dict.fromkeys(more))
        self.forget_read()
        self.start()
        return False

    # -- reading ------------------------------------------------------------------------------

    def read_wanted(self):
        wanted = self.view.unread
        copied = [key for key in self.view.wanted_copies if key not in self.view.copies]
        if not (wanted or copied) or self.runs > RUNS_MAX:
            self.end("ERR internal error: a command asks for nothing and cannot go on")
            return
        if self.keys and not self.lock_more(       # the lock of a head is that of its leaves
                [key for key in (*self.view.alone, *wanted) if key not in self.view.follows]):
            return                         # (what this node had was read without a lock: others come next)
        self.outstanding = len(wanted) + len(copied)
        for key in copied:
            self.read_copies(key)
        for key in wanted:
            self.read_key(key)

    def load(self):
        """One step of reading a large collection (loading.pyx); the next one has a turn of its own."""
        try:
            self.view.used.load()
        except NeedsDisk:
            self.read_wanted()
        except StoreError as error:
            self.end(error.text)
        except ValueError as error:
            self.end(f"ERR {error}")
        else:
            self.coordinator.env.call_later(0, self.go_on)

    def go_on(self):
        if self.done is not None:
            self.step()

    def read_key(self, key):
        try:
            self.coordinator.read(key, self.levels.read, self.levels.read_timeout_ms,
                                  ReadSink(self, key), self.levels.flags | (SOLE if self.keys else 0))
        except ValueError as error:
            self.read_failed(f"ERR {error}")

    def read_done(self, key, request):
        if not request.succeeded:
            self.not_begun = request.not_begun
            self.read_failed(request.text)
            return
        more = [request.plan.replicas[position] for position in self.to_ask_besides(key, request)]
        if not more:
            self.take_state(key, state_in(request))
            return
        sink = MoreSink(self, key, state_in(request), len(more))
        for member in more:
            self.coordinator.read_at(member, key, self.levels.read_timeout_ms, sink)

    def to_ask_besides(self, key, request):
        """Replicas that a quorum did without: this node's own, of a key that it locks; and, of a leaf, those
        that gave the head. They have stored both as one, while a write of another coordinator that is
        still under way may have reached no others: its head would be taken for all that there is."""
        plan = request.plan
        cdef uint32_t seen = request.tally.acks, wanted = 0
        cdef int position
        head = self.view.follows.get(key)
        if (head or key) in self.keys and plan.mine >= 0:
            wanted = 1 << plan.mine
        if head is None:
            self.answered[key] = seen | wanted
        else:
            wanted |= 1 << plan.mine if head in self.view.alone else <uint32_t>self.answered.get(head, 0)
        wanted &= ~seen
        if not wanted:
            return ()
        return [position for position in range(len(plan.replicas)) if wanted >> position & 1]

    def read_copies(self, key):
        members = self.coordinator.roster.plan_for(key).replicas
        copies = [None] * len(members)
        for position, member in enumerate(members):
            self.coordinator.read_at(member, key, self.levels.read_timeout_ms,
                                     CopySink(self, key, position, copies))

    def take_state(self, key, State state):
        self.coordinator.clock.follow(state.seen.hlc_max)
        self.view.states[key] = state
        self.one_read()

    def read_failed(self, text):
        self.error = self.error or text
        self.one_read()

    def more_failed(self, key, text):
        """If a replica has gone since it gave the head of a leaf, all is read anew, maybe of others; once."""
        if self.has_read_anew or key not in self.view.follows:
            self.read_failed(text)
            return
        self.reads_anew = True
        self.one_read()

    def forget_read(self):
        self.view.forget_read()
        self.answered.clear()

    def one_read(self):
        self.outstanding -= 1
        if self.outstanding:
            return
        if self.error is not None:
            self.locks.end_overdue(self.keys)
            self.end(self.error)
            return
        if self.reads_anew:
            self.reads_anew, self.has_read_anew = False, True
            self.forget_read()
        if not self.is_serial:
            self.catch_up()
        self.step()

    def catch_up(self):
        """A plain SET takes no lock. What this node has stored of one while others were read is seen, too:
        else the command would replace it under a newer dot."""
        cdef State read, own
        for key, read in self.view.states.items():
            is_named = key in self.keys and not is_leaf(key[3])
            own = self.coordinator.replica.known(key) if is_named else None
            if own is not None and own.head is None and own.seen.horizon.hlc > (
                    read.seen.horizon.hlc if read.head is None else read.head.hlc):
                self.coordinator.clock.follow(own.seen.hlc_max)
                self.view.states[key] = merge(read, own)

    # -- writing, and the end -----------------------------------------------------------------

    cpdef write(self, changes):
        self.view.end(changes)
        try:
            if self.before_write is not None:
                self.before_write(self.reply)
            request = self.coordinator.write_changes(
                changes, self.levels.write, self.levels.write_timeout_ms, WriteSink(self),
                self.levels.flags | (SOLE if self.view.builds_on_value else 0))
        except (StoreError, ValueError) as error:
            self.end(getattr(error, "text", f"ERR {error}"))
            return
        if not request.cold and not self.is_serial:
            self.unlock()

    cpdef write_done(self, Request request):
        self.view.settle(request.changes)
        if self.view.overruled and request.touched:
            self.coordinator.note_overruled(self.view.overruled)
        if request.result == SUCCESS:
            self.end(None)
        else:
            self.not_begun = request.not_begun
            self.end(request.text)

    cdef unlock(self):
        if self.locked:
            self.locked = False
            self.locks.release(self.keys)

    cpdef end(self, error):
        done, self.done = self.done, None
        if done is None:
            return
        if self.is_counted:
            self.locks.end(self.plan.partition)
        self.view.close()
        self.run = self.is_wanted = self.before_write = None         # (they know it, too)
        reply, self.reply = self.reply, None
        done(None if error is not None else settled(reply) if self.view.late else reply, error)
        self.unlock()


cdef Py_ssize_t bytes_in(list changes) except -1:
    cdef Version change
    cdef Py_ssize_t total = 0
    for change in changes:
        total += PyBytes_GET_SIZE(change.key) + PyBytes_GET_SIZE(change.value)
    return total


cdef State state_in(request):
    """The State that a read gave."""
    if not request.found:
        return state_of_nothing()
    return from_record(request.hlc, request.actor, request.deadline_ms, request.annotation,
                       request.tombstone, request.value)
