"""Reading the keys of a command from other replicas, where this node cannot answer alone."""

from cluster.atomic.view import state_of_nothing
from cluster.bus.wire cimport SOLE
from cluster.placement.keys cimport is_leaf
from cluster.quorum.failure import Failure
from cluster.requests.request cimport Sink
from cluster.versions.causal import Copy
from cluster.versions.state cimport State, from_record, merge


cdef class KeyReader:
    """Fills the View of one command. `keys` are the stored keys that the command has locked."""

    def __init__(self, Coordinator coordinator, View view, dict keys, int level, uint32_t timeout_ms,
                 uint8_t flags):
        self.coordinator, self.view, self.keys = coordinator, view, keys
        self.level, self.timeout_ms, self.flags = level, timeout_ms, flags
        self.staged, self.answered = {}, {}

    cdef int read(self, list wanted, list copied, then) except -1:
        """Read the `wanted` keys from a quorum, and the `copied` ones from each replica. Call `then(error or
        None, whether too few replicas were alive to ask)` once."""
        self.then, self.outstanding = then, len(wanted) + len(copied)
        for key in copied:
            self.read_copies(key)
        for key in wanted:
            self.read_key(key)
        return 0

    def read_key(self, key):
        cdef State staged = self.view.staged_state(key)
        if staged is not None:             # by the time of the answers it may be neither staged nor in them
            self.staged[key] = staged
        try:
            self.coordinator.read(key, self.level, self.timeout_ms,
                                  ReadSink(self, key), self.flags | (SOLE if self.keys else 0))
        except ValueError as error:
            self.read_failed(Failure(f"ERR {error}", True))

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
            self.coordinator.read_at(member, key, self.timeout_ms, sink)

    def to_ask_besides(self, key, request):
        """Replicas that a quorum did without: this node's own, of a key that it locks; and, of a leaf, those
        that gave the head. They have stored both as one, while a write of another coordinator that is
        still under way may have reached no others: its head would be taken for all that there is."""
        plan = request.plan
        cdef uint32_t seen = request.tally.acks, wanted = 0
        cdef int position
        head = self.view.follows.get(key)
        if (head or key) in self.keys and plan.mine >= 0 and not (
                self.view.leader is not None and self.coordinator.replica.refilling[plan.partition]):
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
            self.coordinator.read_at(member, key, self.timeout_ms,
                                     CopySink(self, key, position, copies))

    def take_state(self, key, State state):
        if key in self.staged:
            state = merge(self.staged.pop(key), state)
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

    def one_read(self):
        self.outstanding -= 1
        if self.outstanding:
            return
        if self.reads_anew:
            self.reads_anew, self.has_read_anew = False, True
            self.view.forget_read()
            self.answered.clear()
        if self.error is None:
            self.catch_up()
        then, self.then = self.then, None
        then(self.error, self.not_begun)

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


cdef class ReadSink(Sink):
    cdef KeyReader reader
    cdef object key

    def __init__(self, reader, key):
        self.reader, self.key = reader, key

    def finished(self, request):
        self.reader.read_done(self.key, request)


cdef class MoreSink(Sink):
    """Single replicas of a key, `count` of them, beside the `state` that a quorum gave."""

    cdef KeyReader reader
    cdef object key
    cdef State state
    cdef int count
    cdef object error

    def __init__(self, reader, key, state, count):
        self.reader, self.key, self.state, self.count = reader, key, state, count

    def finished(self, request):
        self.count -= 1
        if request.succeeded:
            self.state = merge(self.state, state_in(request))
        else:
            self.error = request.text
        if self.count == 0 and self.error is None:
            self.reader.take_state(self.key, self.state)
        elif self.count == 0:
            self.reader.more_failed(self.key, self.error)


class CopySink(Sink):
    """One replica's answer for View.copies."""

    def __init__(self, reader, key, position, copies):
        self.reader, self.key = reader, key
        self.position, self.copies = position, copies

    def finished(self, request):
        member = request.plan.replicas[0]
        self.copies[self.position] = (
            Copy(member, state_in(request), "") if request.succeeded
            else Copy(member, None, request.text))
        if None not in self.copies:
            self.reader.view.copies[self.key] = self.copies
            self.reader.one_read()


cdef State state_in(request):
    """The State that a read gave."""
    if not request.found:
        return state_of_nothing()
    return from_record(request.hlc, request.actor, request.deadline_ms, request.annotation,
                       request.tombstone, request.value)
