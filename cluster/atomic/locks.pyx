"""The keys that commands use at their coordinator while they wait for other replicas or for the disk.

Those who wait are served in the order of their arrival. One that needs several keys may never find them free
together, if later commands keep taking single ones. So once it has been passed PASSES_MAX times, it reserves
its keys one by one. It reserves only keys that sort before the one that it waits for, and a command that runs
waits for no key, so there is no deadlock. To reserve at once would let every long command hold up keys that
it does not use.

Blocked clients are promised their order, so a blocking pop of several keys is never passed: it claims them
while it waits. A later command of a claimed key stands behind it in its queue, and reserves nothing
meanwhile. A claim does not hold up an earlier command, so it causes no deadlock either.

An attempt of another node's command cannot wait beyond its cut-off (requests/remote.pyx). At the end of a
long queue, the next one would fail in the same way, while this node's own commands were served. So it counts
as having arrived one time-out earlier.
"""

from heapq import heappop, heappush

from cpython.dict cimport PyDict_Update

from cluster.atomic.mark_waits import MarkWaits
from cluster.branches import reached

WAITERS_MAX = 10_000
PASSES_MAX = 2
OVERDUE_LOOK_MS = 100
cdef Py_ssize_t LOOKED_UP_KEYS_MAX = 1000


cdef class Waiter:
    """An Execution in the queue of one of its keys. A queue is a heap of (rank, Waiter)."""

    cdef object execution
    cdef tuple rank                        # the time and the number of its arrival
    cdef int passes                        # how often its turn came while another of its keys was in use
    cdef dict reserved
    cdef object key                        # in whose queue it stands, or None when it has left

    def __init__(self, execution, tuple rank):
        self.execution, self.rank, self.reserved = execution, rank, {}

    cdef dict take_reserved(self):
        reserved, self.reserved = self.reserved, {}
        return reserved


cdef class Locks:
    """Keys in use, and who waits for them. An Execution gets all its keys or none.

    Most executions release their keys before the next one asks. So the keys that were acquired last are
    entered in `queues` only when somebody else does. If they are many, they stay apart until somebody waits.
    The keys of one execution are either all in `queues`, or all in `latest`."""

    def __init__(self, env, shared_reads=None):
        self.env, self.shared_reads = env, shared_reads
        self.queues, self.running, self.working = {}, {}, set()
        self.distant_turns, self.claims, self.waiters = {}, {}, {}
        self.mark_waits = MarkWaits(env)

    @property
    def held(self):
        """{locked or reserved key: those who wait for it, or None}"""
        self.enter_latest()
        return self.queues

    def runs_commands(self, partition):
        """Return whether a command of a partition has begun here and not ended."""
        return any([partition in partitions for partitions in self.running.values()])

    cpdef bint acquire(self, dict keys) except -1:
        """Lock all keys, or return False if one of them is in use."""
        if self.latest is not None:
            if len(self.latest) > LOOKED_UP_KEYS_MAX >= len(keys) and not self.waiting:
                return acquire_beside_latest(self, keys)
            self.enter_latest()
        if self.queues:
            for key in keys:
                if key in self.queues:
                    return False
        self.latest = keys
        return True

    def acquire_more(self, dict keys, list more):
        """Lock more keys and add them to `keys`, which are locked. Return False if one of them is in use."""
        if keys is not self.latest:
            self.enter_latest()
        for key in more if self.queues else ():
            if key in self.queues:
                return False
        if keys is not self.latest and len(more) > len(keys) and not self.waiting:
            for key in keys:
                del self.queues[key]
            self.latest = keys
        for key in more:
            keys[key] = None
            if keys is not self.latest:
                self.queues[key] = None
        return True

    cpdef bint acquire_for(self, execution, dict keys) except -1:
        """Lock all keys, or return False if one of them is in use or claimed by an earlier command."""
        if self.claims and execution is not self.resumed and (
                self.claimant_before(self.next_rank(execution), keys) is not None):
            return False
        return self.acquire(keys)

    cdef bint are_held(self, dict keys) except -1:
        """Return whether all of these keys are locked."""
        if keys is not self.latest:
            for key in keys:
                if key not in self.queues and (self.latest is None or key not in self.latest):
                    return False
        return True

    cdef bint are_only(self, dict keys) except -1:
        """Return whether these keys, which are locked, are all that are."""
        return len(self.queues) + (0 if self.latest is None else len(self.latest)) == len(keys)

    cdef int enter_latest(self) except -1:
        if self.latest is not None:
            PyDict_Update(self.queues, self.latest)
            self.latest = None
        return 0

    cpdef bint wait(self, execution) except -1:
        """Call `execution.resume` when all its keys are free. Return False instead if too many executions
        wait."""
        if self.waiting >= WAITERS_MAX:
            return False
        cdef Waiter waiter = Waiter(execution, self.next_rank(execution))
        self.waiting += 1
        self.waiters[waiter] = None
        self.arrivals += 1
        key = next(filter(self.held.__contains__, execution.keys), None)
        if key is None:
            key = (<Waiter?>self.claimant_before(waiter.rank, execution.keys)).key
        self.enqueue(waiter, key)
        if execution.task.claims_keys:
            for key in execution.keys:
                heappush(self.claims.setdefault(key, []), (waiter.rank, waiter))
        self.set_timer()
        return True

    def next_rank(self, execution):
        return self.env.monotonic_ms - execution.task.waited_ms, self.arrivals + 1

    def claimant_before(self, tuple rank, dict keys):
        """Return an earlier Waiter that claims one of these keys and waits for a key in use, or None."""
        cdef Waiter claimant
        self.drop_ended_claims(keys)
        for key in keys:
            if key in self.claims:
                _, claimant = self.claims[key][0]
                if claimant.rank < rank and claimant.key in self.queues:
                    reached("a command waits behind a claim")
                    return claimant
        return None

    def drop_ended_claims(self, keys):
        """Afterwards the first claim of each of these keys is that of a command that still waits."""
        cdef Waiter claimant
        for key in keys:
            while key in self.claims:
                _, claimant = self.claims[key][0]
                if claimant.key is not None and claimant.execution.task is not None:
                    break
                heappop(self.claims[key])
                if not self.claims[key]:
                    del self.claims[key]

    def enqueue(self, Waiter waiter, key):
        waiter.key = key
        if self.queues[key] is None:
            self.queues[key] = []
        heappush(self.queues[key], (waiter.rank, waiter))

    def waiters_for(self, keys):
        """It is called ten times a second, so it must not look up each key of a command that has many."""
        cdef Waiter waiter
        if not self.waiting:
            return []
        if len(keys) > LOOKED_UP_KEYS_MAX:
            return [waiter for waiter in self.waiters if waiter.key in keys]
        return [waiter for key in keys for _, waiter in self.queues.get(key) or ()]

    cdef int set_timer(self) except -1:
        if not self.has_timer and (self.waiting or self.running):
            self.has_timer = True
            self.env.call_later(OVERDUE_LOOK_MS, self.end_overdue)
        return 0

    def end_overdue(self):
        """End the commands whose Deadline has passed, whatever they wait for."""
        cdef Waiter waiter
        self.has_timer = False
        for worker in [execution for execution in self.running if execution in self.working]:
            is_brief = worker.has_worked_briefly()
            for waiter in self.waiters_for(worker.keys):
                waiter.execution.prolong_wait(is_brief)
                self.release_reserved(waiter)
        self.working.clear()
        self.allow_for_queues()
        for waiter in self.waiters_for(self.queues):
            waiter.execution.end_if_stuck()
            if waiter.execution.task is None:
                self.release_reserved(waiter)
        for execution in list(self.running):
            execution.end_if_overdue()
        self.set_timer()

    def end_expiring(self, dict keys, span_ms):
        """End the waiters for these keys that nobody will wait for after so long."""
        cdef Waiter waiter
        for waiter in self.waiters_for(keys):
            waiter.execution.end_if_expiring(span_ms)

    def note_distant_turn(self, dict keys, turn_ms):
        """A command has held these keys for so long to read from distant replicas. Their waiters are told
        by the next `end_overdue`, so a turn costs the same however many there are."""
        self.distant_turns[tuple(filter(self.queues.get, keys))] = turn_ms

    def allow_for_queues(self):
        cdef Waiter waiter
        turns, self.distant_turns = self.distant_turns, {}
        for keys, turn_ms in turns.items():
            waiters = [waiter for waiter in self.waiters_for(keys) if waiter.execution.task is not None]
            for waiter in waiters:
                waiter.execution.allow_for_queue(len(waiters) * turn_ms)

    cpdef int release(self, dict keys) except -1:
        """Let the keys go; whoever waited for them has a turn, in order, until somebody has the key."""
        if keys is self.latest:
            self.latest = None
            return 0
        if not self.are_held(keys):
            self.env.halt("a key is unlocked that is not locked")
        if not self.waiting:
            for key in keys:
                del self.queues[key]
            return 0
        self.enter_latest()
        self.hand_on(keys)
        return 0

    def hand_on(self, dict keys):
        """Free keys that are in `queues`. The earliest waiter of all of them has the next turn."""
        cdef list turns = [], queue
        self.add_turns(turns, keys)
        while turns:
            _, key, queue = heappop(turns)
            self.enter_latest()
            if key in self.queues:
                for entry in self.queues[key] or ():
                    heappush(queue, entry)
                self.queues[key] = queue
                continue
            _, waiter = heappop(queue)
            if queue:
                heappush(turns, (queue[0][0], key, queue))
            self.take_turn(waiter, turns)

    def add_turns(self, list turns, dict keys):
        """Free keys, and put their queues into a heap of (first rank, key, queue)."""
        for key in keys:
            if queue := self.queues.pop(key):
                heappush(turns, (queue[0][0], key, queue))

    def take_turn(self, Waiter waiter, list turns):
        """The key that it has waited for is free. Keys that it stops reserving join the `turns` under way."""
        cdef Waiter claimant
        execution = waiter.execution
        if execution.task is None:
            self.leave(waiter)
            self.add_turns(turns, waiter.take_reserved())
            return
        claimant = self.claimant_before(waiter.rank, execution.keys) if self.claims else None
        if claimant is not None:
            self.enqueue(waiter, claimant.key)
            self.add_turns(turns, waiter.take_reserved())
            return
        used = min([key for key in execution.keys if key in self.queues and key not in waiter.reserved],
                   default=None)
        if used is not None:
            self.pass_over(waiter, used)
        elif waiter.reserved:
            self.enqueue(waiter, next(iter(waiter.reserved)))
            self.add_turns(turns, waiter.take_reserved())
        else:
            self.leave(waiter)
            self.resumed = execution
            execution.resume()
            self.resumed = None

    def leave(self, Waiter waiter):
        self.waiting -= 1
        del self.waiters[waiter]
        waiter.key = None
        if self.claims:
            self.drop_ended_claims(waiter.execution.keys)

    def pass_over(self, Waiter waiter, used):
        """Let it wait for the least of its keys that others use."""
        waiter.passes += 1
        if waiter.passes > PASSES_MAX:
            for key in waiter.execution.keys:
                if key < used and key not in waiter.reserved:
                    reached("a waiter reserves a key")
                    self.queues[key] = waiter.reserved[key] = None
        self.enqueue(waiter, used)

    def release_reserved(self, Waiter waiter):
        if waiter.reserved:
            self.hand_on(waiter.take_reserved())


cdef bint acquire_beside_latest(Locks locks, dict keys) except -1:
    for key in keys:
        if key in locks.queues or key in locks.latest:
            return False
    PyDict_Update(locks.queues, keys)
    return True
