"""Quorum reads that the commands waiting for a key share, where this node has no read lease.

A command holds its keys while it reads. If each read for itself, a key would serve one command in a round
trip. But read repair leaves this node's replica with all that a quorum has shown, which includes every write
that was acknowledged before the read was sent. A command that had arrived by then needs nothing more. It
takes the key from this replica and from what is staged, as it would under the lease (sources.pyx). So no
value is kept here, and it also sees the commands before it and the plain writes that have come meanwhile.

    Invariant: a command shares only a read that was sent after it arrived, and whose answers meet its level.

A read is shared only under the conditions under which it was sent (`conditions_of`), and only while its write
intents last (leases/intents.pyx), or until the next read can have replaced it. Where that outlasts an intent,
the fence makes plain writes reach the leader, as it does for a command that reads twice (commits/fence.py).

Waiters also have keys that the running command does not read, such as their receipts. So all their keys are
read ahead: along with the next read of a running command, or after GATHER_MS. These reads are renewed before
they expire, or one slow command would make each of its waiters read again in turn.

Sources: Ongaro, "Consensus: Bridging Theory and Practice", 2014, section 6.4.
"""

from cluster.atomic.execution cimport Execution
from cluster.atomic.reader cimport state_in
from cluster.bus.wire cimport INTENT, SOLE
from cluster.commits.leader cimport Leader
from cluster.leases.grants cimport LEASE_MS
from cluster.placement.keys cimport DATABASE_AT, PREFIX_BYTES, RECEIPTS
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.reads cimport Read
from cluster.requests.request cimport Sink
from cluster.storage.store cimport FOUND
from cluster.versions.row cimport Row
from cluster.versions.state cimport State, merge
from libc.stdint cimport uint32_t, uint64_t

from cluster.branches import reached
from cluster.errors import StoreError
from cluster.quorum.levels import BadLevel

GATHER_MS = 10                     # for which a waiter's read is put off, so that more can share it
REVIEW_MS = 100                    # between two looks for reads that expire
RENEWALS_MAX = 50                  # of these looks for one waiter, which may wait for a very long command
FOUND_KEYS_MAX = 32                # that one script has found, and that are read ahead for the next
KEYS_MAX = 8192                    # beyond so many, none is read ahead
AHEAD_BYTES_MAX = 64 << 10         # a longer value is read only by the command that has its lock


class SharedReads:
    """Those of one node.

    reads       conditions -> [SharedRead, the oldest first]
    waiters     Execution that has had to wait, and has yet to run -> the renewals that it has left
    newcomers   those of them for which nothing was read yet
    found       the first key of a script -> (the keys that it has read without naming them, when it did)
    """

    def __init__(self, env):
        self.env = env
        self.reads, self.waiters, self.newcomers, self.found = {}, {}, {}, {}
        self.is_gathering = self.is_reviewing = False

    # -- a command that waits -----------------------------------------------------------------

    def add_waiter(self, Execution execution):
        self.waiters[execution] = RENEWALS_MAX
        self.newcomers[execution] = None
        self.review_later()
        if not self.is_gathering:
            self.is_gathering = True
            self.env.call_later(GATHER_MS, self.end_gathering)

    def remove_waiter(self, Execution execution):
        self.waiters.pop(execution, None)
        self.newcomers.pop(execution, None)

    def end_gathering(self):
        self.is_gathering = False
        self.read_for_newcomers()

    def read_for_newcomers(self):
        newcomers, self.newcomers = self.newcomers, {}
        for execution in newcomers:
            self.read_ahead(execution)

    def read_along_with(self, Execution running):
        """A command that has its keys has begun to read. The next scripts may find the same keys."""
        if self.waiters and running.runs and running.task is not None and running.task.runs_script:
            named = {*running.task.keys, *running.task.named_keys()}
            found = [key for key in running.keys if key not in named]
            self.found[running.key] = found[:FOUND_KEYS_MAX], self.env.monotonic_ms
        self.read_for_newcomers()

    def read_ahead(self, Execution execution):
        """Send the reads that a command will need, and cannot share. If one fails, it reads for itself."""
        cdef SharedRead read
        if execution.task is None or len(execution.keys) > KEYS_MAX:
            return
        flags = execution.read_flags() | (SOLE if execution.leader is None else SOLE | INTENT)
        found, _ = self.found.get(execution.key, ((), 0))
        for key in dict.fromkeys((*execution.keys, *execution.task.named_keys(), *found)):
            if len(self.reads) >= KEYS_MAX:
                return
            if any([read.outlasts_another(self.env.steady_ms()) for read in self.open_to(execution, key)]):
                continue
            if is_worth_reading(execution.coordinator, key) and (read := self.add(execution, key)):
                try:
                    execution.coordinator.read(key, execution.read_level, execution.levels.read_timeout_ms,
                                               read, flags)
                except BadLevel:
                    read.end()

    # -- a command that has its keys ----------------------------------------------------------

    def covers(self, Execution execution, bytes key, uint64_t now_ms):
        """Return whether this node's replica has all that a command must see of a stored key."""
        cdef SharedRead read
        for read in self.open_to(execution, key):
            if now_ms < read.until_ms:
                check_sharing(execution, read)
                reached("a command shares a read")
                return True
        return False

    def join(self, Execution execution, bytes key, then):
        """Return whether a read is under way that a command may share. `then()` is called at its end."""
        cdef SharedRead read
        for read in self.open_to(execution, key):
            if read.joined is not None:
                read.joined.append(then)
                return True
        return False

    def add(self, Execution execution, bytes key):
        """Return the SharedRead for a read at a command's level that is sent next, or None."""
        conditions = conditions_of(execution, key)
        if conditions is None or not self.waiters:
            return None
        read = SharedRead(execution.coordinator)
        self.reads.setdefault(conditions, []).append(read)
        return read

    def open_to(self, Execution execution, bytes key):
        """Return the reads of a stored key that a command may share, also those that have expired."""
        return [read for read in self.reads.get(conditions_of(execution, key), ())
                if self.is_sent_after(read, execution)]

    def is_sent_after(self, SharedRead read, Execution execution):
        return read.last_request >= execution.last_request

    # -- as time passes -----------------------------------------------------------------------

    def review_later(self):
        if not self.is_reviewing and (self.reads or self.waiters or self.found):
            self.is_reviewing = True
            self.env.call_later(REVIEW_MS, self.review)

    def review(self):
        self.is_reviewing = False
        self.forget_expired()
        self.review_later()
        for execution in [execution for execution, renewals in self.waiters.items() if renewals > 0]:
            self.read_ahead(execution)

    def forget_expired(self):
        cdef SharedRead read
        cdef uint64_t now_ms = self.env.steady_ms()
        self.waiters = {execution: renewals - 1 for execution, renewals in self.waiters.items()}
        self.found = {key: (keys, found_ms) for key, (keys, found_ms) in self.found.items()
                      if self.env.monotonic_ms < found_ms + RENEWALS_MAX * REVIEW_MS}
        for conditions, reads in list(self.reads.items()):
            reads[:] = [read for read in reads if read.joined is not None or now_ms < read.until_ms]
            if not reads:
                del self.reads[conditions]


cdef class SharedRead(Sink):
    """What one quorum read proves. Times are those of the steady clock."""

    cdef Coordinator coordinator
    cdef uint64_t last_request             # the number of the node's last request before this one
    cdef uint64_t sent_ms, took_ms
    cdef uint64_t until_ms                 # it may be shared; 0 while it is under way, and if it has failed
    cdef list joined                       # the callbacks of commands that wait for it; None at its end
    cdef uint64_t request_id               # these three are what its request has reported, for the invariant
    cdef Plan plan
    cdef uint32_t answered

    def __init__(self, Coordinator coordinator):
        self.coordinator, self.joined = coordinator, []
        self.last_request, self.sent_ms = coordinator.requests.next_id, coordinator.env.steady_ms()

    def finished(self, Read request):
        """Only the log writes receipts, so their reads need no intent."""
        cdef uint64_t now_ms = self.coordinator.env.steady_ms()
        self.took_ms = now_ms - self.sent_ms
        if request.succeeded and self.took_ms <= request.timeout_ms and is_stored(self.coordinator, request):
            self.request_id, self.plan, self.answered = request.id, request.plan, request.tally.acks
            self.until_ms = max(self.sent_ms + LEASE_MS, now_ms + self.took_ms + REVIEW_MS)
            if request.key[DATABASE_AT] == RECEIPTS:
                self.until_ms += self.coordinator.defaults.write_timeout_ms
        self.end()

    def end(self):
        joined, self.joined = self.joined, None
        for then in joined:
            then()

    cdef bint outlasts_another(self, uint64_t now_ms) except -1:
        """Return whether it is under way, or the next review can still replace it in time."""
        return self.joined is not None or now_ms + self.took_ms + REVIEW_MS < self.until_ms


cdef tuple conditions_of(Execution execution, bytes key):
    """Return what has to be equal for the sender of a read and for a command that shares it, or None if the
    stored key is not shared. This replica may lack the writes of another term, of other replicas, of a flush,
    those that its store has refused, and those that its busy signal has let pass (bus/work.pyx)."""
    cdef Coordinator coordinator = execution.coordinator
    cdef Plan plan = coordinator.roster.plan_of(key)
    cdef Leader leader = execution.leader
    if execution.plan is None or plan.partition != execution.plan.partition or not plan.is_read_here:
        return None
    if leader is not None and (not leader.leads() or leader.is_recovering):
        return None
    return (key, execution.read_level, execution.read_flags(), execution.levels.read_timeout_ms,
            None if leader is None else (leader.log.group, leader.term), plan.since, plan.readable,
            coordinator.sweeps.holds.rounds, coordinator.leases.holder.dropped_beat,
            coordinator.roster.work.signals)


cdef bint is_stored(Coordinator coordinator, Read request) except -1:
    """Return whether this node's replica has all that a read has found."""
    if not request.found or (request.plan.mine >= 0 and request.equal >> request.plan.mine & 1):
        return True
    cdef State own = coordinator.replica.known(request.key)
    return own is not None and merge(own, state_in(request)) == own


cdef bint is_worth_reading(Coordinator coordinator, bytes key) except -1:
    """Return whether a stored key may be read ahead. The empty key stands for a whole database."""
    cdef Row row
    try:
        return len(key) > PREFIX_BYTES and (
            coordinator.replica.read(key, <uint32_t>len(key), &row) != FOUND
            or row.value_bytes <= AHEAD_BYTES_MAX)
    except StoreError:
        return False


cdef int check_sharing(Execution execution, SharedRead read) except -1:
    if read.request_id <= execution.last_request:
        execution.coordinator.env.halt("a command shares a read that was sent before it arrived")
    if not read.plan.need(execution.read_level, False).met(read.answered):
        execution.coordinator.env.halt("a command shares a read whose answers do not meet its level")
    return 0
