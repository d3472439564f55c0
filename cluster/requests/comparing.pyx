"""One question that finds out for many keys whether this node's replica has what a quorum has.

A read takes a request, two frames and a decoded value for each key. But replicas nearly always have the same
records, and then the reader needs none of that. So it asks for the digests of many records at once. Where
enough replicas for the level have its own digest, a read would have given just its own record, and would have
repaired nothing. A comparison has no errors: what it does not confirm is read in the usual way.

    READ      key: the first key    body: (size:u32 stored key)*
    VERSION   status: SAME          body: digest:u64 for each key, 0 if the replica does not tell

Sources: Apache Cassandra's digest reads.
"""

from cluster.bus.results cimport OPEN, SUCCESS
from cluster.bus.roster cimport Roster, has_local_log
from cluster.bus.wire cimport INTENT, READ, SAME, VERSION, Frame, Header, make_frame, take_part, zero
from cluster.environment cimport Environment
from cluster.leases.grantor cimport Grantor
from cluster.leases.holder cimport Holder
from cluster.placement.keys cimport is_stored_key
from cluster.quorum.need cimport Need
from cluster.quorum.plan cimport Plan, readable
from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Course, Request, Sink
from cluster.storage.replica cimport Replica
from cluster.storage.store cimport FOUND, PENDING, PREFETCH_MAX, Span
from cluster.versions.fields cimport fold, text_digest
from cluster.versions.row cimport Row, newest_in
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.timing import timers

cdef enum:
    UNTOLD = 0                     # the digest of a record that has to be read
    NO_RECORD = 1
    DIGEST_BYTES = 8
    LENGTH_BYTES = 4
    VALUE_BYTES_MAX = 64 << 10     # a thousand longer ones would hold up the event loop
    LOADS_MAX = 32                 # waits for the disk; a cache that is too small may never have all blocks


cdef class Comparison(Course):
    """Compares stored keys of one partition, and calls `sink.compared(equal keys, other keys)` once. The
    first is None if too few replicas have answered. With `has_intent`, they are told that the keys are about
    to be written (leases/intents.pyx)."""

    cdef Requests requests
    cdef Holder holder
    cdef list keys
    cdef dict digests                      # position -> what that replica has answered
    cdef uint32_t beat                     # of the leases, when the question was sent
    cdef uint32_t spare                    # the positions that are asked if the first ones fail or take long
    cdef bint has_intent
    cdef Request request                   # None once it has ended

    def __init__(self, Requests requests, Holder holder, list keys, bint has_intent):
        self.requests, self.holder, self.keys, self.digests = requests, holder, keys, {}
        self.has_intent = has_intent and holder.wanted

    def begin(self, int level, uint32_t timeout_ms, Sink sink):
        """Raises levels.BadLevel."""
        cdef Roster roster = self.requests.roster
        cdef Plan plan = roster.plan_of(<bytes>self.keys[0])
        cdef Need need = plan.need(level, False)
        if not 0 <= plan.mine < plan.readable:
            sink.compared(None, self.keys)
            return
        self.request, self.beat = Request.__new__(Request), self.holder.beat
        self.requests.add(self.request, self, plan, sink, level, timeout_ms)
        self.request.key, self.request.tally.need = self.keys[0], need
        self.request.tally.ask(1 << plan.mine)
        cdef uint32_t living = roster.living(plan) & readable(plan) & need.wanted(1 << plan.mine)
        cdef uint32_t chosen = choose_replicas(roster, plan, need, living)
        self.spare = living & ~chosen
        self.ask(chosen)
        if self.spare:
            self.requests.env.call_later(timers.COMPARISON.at(roster.distance_of(plan, chosen)),
                                         self.ask_spare)
        DigestReader(self.requests.env, self.holder.replica, self.keys, self.take_own).read()

    def ask_spare(self):
        if self.request is not None and self.spare:
            self.ask(self.spare)
            self.spare = 0

    cdef int ask(self, uint32_t positions) except -1:
        cdef Request request = self.request
        cdef Plan plan = request.plan
        cdef Environment env = self.requests.env
        cdef bytes body = body_of(self.keys)
        cdef Header header
        cdef int i
        zero(&header)
        header.request, header.sent_hlc, header.since = request.id, env.clock.last, plan.since
        header.flags = INTENT if self.has_intent else 0
        if self.has_intent and not has_local_log(plan, request.level):
            header.timeout_ms = self.holder.held[plan.partition].length_ms
        frame = make_frame(READ, &header, request.key, len(request.key), body, len(body))
        for i in range(plan.count):
            if positions >> i & 1 and env.send(plan.members[i], frame):
                self.requests.roster.silence.asked(plan.members[i], env.monotonic_ms)
                request.tally.ask(1 << i)
        return 0

    def take_own(self, bytes digests):
        if self.request is not None:
            self.digests[self.request.plan.mine] = digests
            self.request.tally.take(1 << self.request.plan.mine)
            self.judge(self.request)

    cdef int receive(self, Request request, int position, const Frame* frame) except -1:
        if frame.kind != VERSION or position < 0 or not request.tally.open >> position & 1:
            return 0
        if frame.header.status == SAME and frame.body_bytes == DIGEST_BYTES * len(self.keys):
            self.digests[position] = frame.body[:frame.body_bytes]
            request.tally.take(1 << position)
        else:
            request.tally.refuse(1 << position)
        return self.judge(request)

    cdef int judge(self, Request request) except -1:
        if request.result != OPEN:
            return 0
        if not request.tally.hopeful():
            self.ask_spare()
        if request.tally.enough() and request.plan.mine in self.digests:
            self.end(*self.divide_keys())
        elif not request.tally.hopeful():
            self.end(None, self.keys)
        return 0

    cdef object give_up(self, Request request):
        self.end(None, self.keys)
        return None

    def divide_keys(self):
        """Return the keys whose records are the same on enough replicas, and the others."""
        cdef Plan plan = self.request.plan
        cdef list equal = [], others = [], answers = list(self.digests.items())
        cdef bytes own = self.digests[plan.mine], digests, key
        cdef uint32_t agreeing
        cdef Py_ssize_t at
        cdef int position
        for key in self.keys if self.holder.wanted else ():
            self.holder.marks.prefetch(key, len(key))
        for at, key in enumerate(self.keys):
            agreeing = 0
            for position, digests in answers:
                agreeing |= <uint32_t>(UNTOLD != digest_at(digests, at) == digest_at(own, at)) << position
            if agreeing and self.request.tally.need.met(agreeing):
                self.holder.mark(plan, key, agreeing, self.beat)
                equal.append(key)
            else:
                others.append(key)
        return equal, others

    def end(self, list equal, list others):
        cdef Request request = self.request
        sink, self.request, self.keys, self.digests = request.sink, None, None, None
        request.result, request.sink = SUCCESS, None
        self.requests.forget(request)
        sink.compared(equal, others)


cdef class ComparisonAnswer:
    """A replica's answer to the question of a member. `question` is its header, as a dict. Raises
    BadFrame."""

    cdef Grantor grantor
    cdef Replica replica
    cdef int member
    cdef object link
    cdef Header question
    cdef list keys

    def __init__(self, Grantor grantor, Replica replica, int member, link, Header question, bytes body):
        self.grantor, self.replica = grantor, replica
        self.member, self.link, self.question = member, link, question
        self.keys = keys_in(body)

    def begin(self):
        """The intents come first, so that a plain write is either in a digest or meets one."""
        cdef uint32_t length_ms
        if self.question.flags & INTENT:
            length_ms = self.grantor.granted_ms(self.question.timeout_ms)
            for key in self.keys:
                self.grantor.intents.note(key, self.member, length_ms)
        DigestReader(self.grantor.env, self.replica, self.keys, self.send).read()

    def send(self, bytes digests):
        """Digests that have waited for the disk say nothing if the partition has moved meanwhile."""
        cdef Header header
        if self.question.since and self.question.since != self.grantor.roster.plan_of(
                <bytes>self.keys[0]).since:
            digests = b""
        zero(&header)
        header.request, header.since, header.status = self.question.request, self.question.since, SAME
        header.sent_hlc = self.grantor.env.clock.last
        self.grantor.env.answer(self.link, make_frame(VERSION, &header, b"", 0, digests, len(digests)))


cdef class DigestReader:
    """Calls `then(digests)` once, for this replica's records of stored keys. It does not block the event loop
    for those on the disk."""

    cdef Environment env
    cdef Replica replica
    cdef list keys
    cdef list cold                         # the places of the keys that are not read yet
    cdef bytearray digests
    cdef int loads
    cdef object then

    def __init__(self, Environment env, Replica replica, list keys, then):
        self.env, self.replica, self.keys, self.then = env, replica, keys, then
        self.cold, self.digests = list(range(len(keys))), bytearray(DIGEST_BYTES * len(keys))

    def read(self):
        cdef list places = self.cold
        cdef Py_ssize_t i
        self.cold = []
        for i in range(len(places)):
            if i % PREFETCH_MAX == 0:
                self.prefetch(places[i:i + PREFETCH_MAX])
            if not self.take_digest(places[i]):
                self.cold.append(places[i])
        if not (self.cold and self.awaits_disk()):
            self.then(bytes(self.digests))

    cdef int prefetch(self, list places) except -1:
        cdef Span[PREFETCH_MAX] spans
        cdef bytes key
        cdef int i
        for i in range(len(places)):
            key = self.keys[places[i]]
            spans[i] = Span(key, len(key))
        self.replica.store.prefetch(spans, len(places))
        return 0

    cdef bint take_digest(self, Py_ssize_t at) except -1:
        """Return False if the record has to be loaded first."""
        cdef bytes key = self.keys[at]
        cdef uint64_t digest = NO_RECORD
        cdef Row row
        cdef int answer
        try:
            answer = self.replica.read(key, <uint32_t>len(key), &row)
        except StoreError:
            return True
        if answer == PENDING:
            return False
        if answer == FOUND:
            digest = digest_of(&row) if self.env.clock.believes(newest_in(&row)) else UNTOLD
        memcpy(<char*>self.digests + DIGEST_BYTES * at, &digest, DIGEST_BYTES)
        return True

    def awaits_disk(self):
        if self.loads == LOADS_MAX:
            return False
        self.loads += 1
        try:
            self.env.when_loaded(self.read)
        except StoreError:
            return False
        return True


cdef uint32_t choose_replicas(Roster roster, Plan plan, Need need, uint32_t living) noexcept:
    """Return as many of the `living` positions as a level needs beside this node's own. Those that are
    distant, behind or silent come last."""
    cdef uint32_t chosen = 1 << plan.mine, silent, wanted, candidates
    cdef uint32_t sound = living & ~roster.asked_last(plan, &silent) & ~roster.demoted[plan.partition]
    cdef uint32_t[3] ranks = [sound & plan.near, sound, living]
    for candidates in ranks:
        while wanted := candidates & need.wanted(chosen):
            chosen |= wanted & (~wanted + 1)
    return chosen & living


cdef uint64_t digest_of(const Row* row) noexcept:
    """Unlike that of anti-entropy, it tells a value from its expiry marker. The annotation of a causal state
    is its replica's own."""
    if row.value_bytes > VALUE_BYTES_MAX:
        return UNTOLD
    cdef uint64_t digest = fold(fold(text_digest(row.value, row.value_bytes), row.hlc), row.actor)
    digest = fold(fold(digest, row.expiry.word), row.tombstone != 0)
    return digest if row.actor & 1 else fold(digest, row.annotation)


cdef inline uint64_t digest_at(const char* digests, Py_ssize_t at) noexcept:
    cdef uint64_t digest
    memcpy(&digest, digests + DIGEST_BYTES * at, DIGEST_BYTES)
    return digest


cdef bytes body_of(list keys):
    cdef bytes key
    cdef bytearray body = bytearray(sum([LENGTH_BYTES + len(key) for key in keys]))
    cdef char* at = body
    cdef uint32_t size
    for key in keys:
        size = <uint32_t>len(key)
        memcpy(at, &size, LENGTH_BYTES)
        memcpy(at + LENGTH_BYTES, <char*>key, size)
        at += LENGTH_BYTES + size
    return bytes(body)


cdef list keys_in(bytes body):
    """Raises BadFrame."""
    cdef const char* at = body
    cdef const char* end = at + len(body)
    cdef Py_ssize_t size
    cdef list keys = []
    while at < end:
        size = take_part(&at, end)
        if not is_stored_key(<const uint8_t*>at, size):
            raise BadFrame("a comparison of what is no stored key")
        keys.append(at[:size])
        at += size
    return keys
