"""Reading the keys of a command from other replicas, where this node cannot answer alone."""

from functools import partial

from cluster.bus.waits cimport FOR_DISK_READ, begin_wait
from cluster.bus.wire cimport INTENT, SOLE
from cluster.errors import StoreError
from cluster.quorum.failure import Failure, as_failure, refusal
from cluster.quorum.levels import BadLevel
from cluster.quorum.outcome import UNSETTLED
from cluster.requests.request cimport Sink
from cluster.versions.causal import Copy
from cluster.versions.state cimport State, from_record, merge


cdef class KeyReader:
    """Fills the ReadSet of one command. `keys` are the stored keys that the command has locked."""

    def __init__(self, Coordinator coordinator, View view, dict keys, int level, uint32_t timeout_ms,
                 Deadline deadline, uint8_t flags):
        self.coordinator, self.view, self.keys = coordinator, view, keys
        self.level, self.timeout_ms, self.deadline, self.flags = level, timeout_ms, deadline, flags
        self.staged, self.number = {}, coordinator.requests.next_id

    cdef int read(self, list wanted, list copied, then) except -1:
        """Read the `wanted` keys from a quorum, and the `copied` ones from each replica. Call `then(error or
        None, whether another replica may do better)` once."""
        self.then, self.outstanding = then, len(wanted) + len(copied)
        for key in copied:
            self.read_copies(key)
        for key in wanted:
            self.read_one(key)
        return 0

    def read_one(self, key):
        if self.lacks_only_disk(key):
            self.read_from_disk(key)
        elif self.shared_reads is None or not self.shared_reads.join(
                self.view.execution, key, partial(self.shared_read_ended, key)):
            self.read_key(key)

    def shared_read_ended(self, key):
        if self.view.execution is None:    # the command has ended
            self.then = None
            return
        self.view.source.run_ms = self.coordinator.env.steady_ms()
        if self.view.source.look(key) is not None:
            self.one_read()
        elif self.lacks_only_disk(key):
            self.read_from_disk(key)
        else:
            self.read_key(key)

    def lacks_only_disk(self, key):
        """Return whether a lease or a shared read covers a locked key that is not at hand. Near replicas are
        asked all the same, since they answer about as soon as the disk, and may have to stand in for it."""
        if not self.coordinator.roster.farthest_ms or key not in self.keys:
            return False
        self.view.source.run_ms = self.coordinator.env.steady_ms()
        try:
            return self.view.source.is_covered(key)
        except BadLevel:
            return False

    def read_from_disk(self, key):
        self.note_staged(key)
        self.coordinator.read_at(self.coordinator.roster.me, key, self.timeout_ms, DiskSink(self, key))

    def disk_read_ended(self, key, request):
        if self.view.execution is None:
            self.then = None
            return
        cdef State state = state_in(request) if request.succeeded else None
        if state is not None and self.coordinator.clock.believes(
                max(state.seen.hlc_max, request.annotation)) and self.lacks_only_disk(key):
            self.take_state(key, state, request)
        else:
            self.read_key(key)

    def note_staged(self, key):
        """By the time of the answers, what is staged now may be neither staged nor in them."""
        cdef State staged = self.view.source.staged_state(key)
        if staged is not None:
            self.staged[key] = staged

    def read_key(self, key):
        cdef uint8_t flags = self.flags
        if self.keys:
            flags |= SOLE if self.view.leader is None else SOLE | INTENT
        self.note_staged(key)
        shared = None if self.shared_reads is None else self.shared_reads.add(self.view.execution, key)
        try:
            self.coordinator.read(key, self.level, self.timeout_ms, ReadSink(self, key, shared), flags)
        except ValueError as error:
            if shared is not None:
                shared.end()
            self.read_failed(Failure(f"ERR {error}", True))

    def read_done(self, key, request):
        if not request.succeeded:
            self.not_begun = request.not_begun
            self.read_failed(request.text)
            return
        if request.is_unsettled:
            self.read_failed(UNSETTLED)
            return
        plan = request.plan
        if key in self.keys and plan.mine >= 0 and not request.tally.acks >> plan.mine & 1 and not (
                self.view.leader is not None and self.coordinator.replica.refilling[plan.partition]):
            self.coordinator.read_at(plan.replicas[plan.mine], key, self.timeout_ms,
                                     OwnSink(self, key, state_in(request)))
        else:
            self.take_state(key, state_in(request), request)

    def read_copies(self, key):
        members = self.coordinator.roster.plan_for(key).replicas
        copies = [None] * len(members)
        for position, member in enumerate(members):
            self.coordinator.read_at(member, key, self.timeout_ms,
                                     CopySink(self, key, position, copies))

    def take_state(self, key, State state, request=None):
        if key in self.staged:
            state, request = merge(self.staged.pop(key), state), None
        self.coordinator.clock.follow(state.seen.hlc_max)
        self.view.source.hold(key, state, request)
        self.one_read()

    def read_failed(self, text):
        """A command that has locked keys may be a write, whose client has to know the outcome."""
        text = as_failure(text)
        if self.keys and text.code == "NOQUORUM" and not text.definite:
            text = refusal(text)
        self.error = self.error or text
        self.one_read()

    def one_read(self):
        self.outstanding -= 1
        if not self.outstanding:
            self.end()

    def awaits_blocks(self):
        """Return whether `end` is called again, because blocks of its keys have left the cache while other
        replicas were asked. Otherwise the event loop would read them, and hang with a bad disk."""
        missing = self.view.source.count_unloaded()
        if not missing or self.coordinator.env.store.is_stuck(next(iter(self.keys)), self.number, missing):
            return False
        try:
            self.coordinator.env.when_loaded(self.end)
        except StoreError:
            return False
        begin_wait(&self.deadline.waits, self.coordinator.env, FOR_DISK_READ)
        return True

    def end(self):
        if self.error is None and self.awaits_blocks():
            return
        if self.error is None:
            self.view.source.catch_up()
        then, self.then = self.then, None
        then(self.error, self.not_begun)


cdef class ReadSink(Sink):
    cdef KeyReader reader
    cdef object key
    cdef object shared                     # the SharedRead that this one is, or None

    def __init__(self, reader, key, shared):
        self.reader, self.key, self.shared = reader, key, shared
        self.deadline = self.reader.deadline

    def finished(self, request):
        if self.shared is not None:
            self.shared.finished(request)
        self.reader.read_done(self.key, request)


cdef class OwnSink(Sink):
    """This node's replica of a key that the command has locked, beside the `state` that a quorum gave."""

    cdef KeyReader reader
    cdef object key
    cdef State state

    def __init__(self, reader, key, state):
        self.reader, self.key, self.state = reader, key, state
        self.deadline = self.reader.deadline

    def finished(self, request):
        if request.succeeded:
            self.reader.take_state(self.key, merge(self.state, state_in(request)))
            return
        is_damaged = self.reader.coordinator.replica.cannot_read(self.key)
        if is_damaged and self.reader.view.leader is not None:
            self.reader.take_state(self.key, self.state)
        else:
            if is_damaged or self.reader.coordinator.replica.refilling[request.plan.partition]:
                self.reader.not_begun = True           # the next replica can run the command
            self.reader.read_failed(request.text)


class DiskSink(Sink):
    """This node's replica of a key for which no other has to be asked."""

    def __init__(self, reader, key):
        self.reader, self.key, self.deadline = reader, key, reader.deadline

    def finished(self, request):
        self.reader.disk_read_ended(self.key, request)


class CopySink(Sink):
    """One replica's answer for ReadSet.copies."""

    def __init__(self, reader, key, position, copies):
        self.reader, self.key, self.deadline = reader, key, reader.deadline
        self.position, self.copies = position, copies

    def finished(self, request):
        member = request.plan.replicas[0]
        self.copies[self.position] = (
            Copy(member, state_in(request), "") if request.succeeded
            else Copy(member, None, request.text))
        if None not in self.copies:
            self.reader.view.reads.copies[self.key] = self.copies
            self.reader.one_read()


cdef State state_in(request):
    """The State that a read gave."""
    if not request.found:
        return State()
    return from_record(request.hlc, request.actor, request.expiry_word, request.annotation,
                       request.tombstone, request.value)
