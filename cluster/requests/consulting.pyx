"""Reads of which another node has the answer: the one that coordinates the writes of their keys.

For such a key this node would have to hear a second replica, for each client that asks. That one has all by
itself while it holds the lease of the partition (leases.pyx). So what clients want to know of it leaves in
one frame when all that are ready were served (`depart`), and the values come back in one.

What it does not answer is read as if it had not been asked: it reaches too few replicas, is slow, or gone.
The partition rests for a moment then, and is read in the usual way.

With a value comes its version. Where this node shares the lease, and has the same one, it answers alone next.
With a head comes its fingerprint (fingerprints.pyx). A plain write that the other node does not know to be
settled comes at once, too, and is shown when its writer has confirmed it.
"""

cimport cython
from cluster.bus.deadline cimport Waits
from cluster.bus.results cimport OPEN, SUCCESS
from cluster.bus.waits cimport swap_ending
from cluster.bus.wire cimport CONSULT, CONSULTED, SLOPPY, STRICT, Header, make_frame, take_part, zero
from cluster.placement.keys cimport DATABASE_AT, is_stored_key
from cluster.requests.charging cimport charge_silence
from cluster.requests.fingerprints cimport Fingerprint, FingerprintSink, fingerprint_of
from cluster.requests.reads cimport Read, lend, needs_job
from cluster.requests.request cimport OTHER_TYPE
from cluster.settling.own_stamps cimport Listener
from cluster.settling.settled cimport is_plain_write, needs_settling
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.expiry cimport expiry_from, has_passed
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport take_shown
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.string cimport memcpy

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.quorum import levels

cdef int QUORUM = levels.QUORUM, SERIAL = levels.SERIAL
cdef enum:
    KEYS_MAX = 512                 # in one frame
    ANSWER_BYTES_MAX = 8 << 20     # what is asked for beyond that is not answered
    LENGTH_BYTES = 4
    VERSION_BYTES = 32             # hlc, actor, annotation, deadline
    REST_MS = 100

cdef bytes NOT_ANSWERED = b"\0\0\0\0", NO_STRING = b"\1\0\0\0-", ON_DISK = b"\1\0\0\0d"
cdef bytes LIVE_HEAD = b"\x11\0\0\0t", DEAD_HEAD = b"\x11\0\0\0-"       # before a Fingerprint


cdef class Questions(Sink):
    """Stored keys that one member is asked for in one frame, and who wants to know."""


cdef class Consulting(Course):
    def __init__(self, Reads reads, Reports reports):
        self.reports = reports
        self.reads, self.requests, self.holder = reads, reads.requests, reads.holder
        self.roster, self.env = self.requests.roster, self.requests.env
        self.leaving, self.resting = {}, {}

    # -- this node's clients ------------------------------------------------------------------

    cdef bint ask(self, bytes key, int level, uint32_t timeout_ms, uint8_t flags, Sink sink) except -1:
        """Whether another node is asked for a stored key: `sink.consulted`, or `not_consulted`. Raises
        levels.BadLevel."""
        cdef Plan plan = self.roster.plan_of(PyBytes_AS_STRING(key))
        cdef int member = self.whom(plan, level)
        cdef Questions questions
        if member < 0:
            return False
        flags = self.roster.flags_to_send(plan, <uint8_t>key[DATABASE_AT], level, level, flags)
        questions = self.leaving.get(member)
        if questions is not None and (
                questions.level != level or questions.flags != flags or questions.timeout_ms != timeout_ms
                or len(questions.keys) == KEYS_MAX):
            del self.leaving[member]
            self.send(questions)
            questions = None
        if questions is None:
            questions = self.leaving[member] = Questions.__new__(Questions)
            questions.member, questions.level, questions.flags = member, level, flags
            questions.timeout_ms, questions.beat = timeout_ms, self.holder.beat
            questions.keys, questions.sinks = [], []
        questions.keys.append(key)
        questions.sinks.append(sink)
        questions.bytes += LENGTH_BYTES + PyBytes_GET_SIZE(key)
        self.asked += 1
        return True

    cdef int whom(self, Plan plan, int level) except -2:
        """The member that is worth asking about a partition, or -1."""
        cdef int member
        if not self.holder.wanted or not plan.may_lease or not plan.need(level, False).leased:
            return -1
        if self.resting and plan.partition in self.resting:
            if self.env.monotonic_ms < self.resting[plan.partition]:
                return -1
            del self.resting[plan.partition]
        member = self.roster.preferred(plan, QUORUM)
        if member < 0 or member == self.roster.me or (
                self.roster.silence.is_silent(member, self.env.monotonic_ms)):
            return -1
        if not plan.is_near(member) and (
                level not in (QUORUM, SERIAL) or self.roster.silence.distance_ms[member]):
            return -1
        return member

    cdef int depart(self) except -1:
        """All clients that were ready are served."""
        cdef dict leaving
        if self.leaving:
            leaving, self.leaving = self.leaving, {}
            for questions in leaving.values():
                self.send(questions)
        return 0

    cdef int send(self, Questions questions) except -1:
        cdef Header header
        cdef Request request = Request.__new__(Request)
        cdef bytes key, body = PyBytes_FromStringAndSize(NULL, questions.bytes)
        cdef char* at = PyBytes_AS_STRING(body)
        cdef uint32_t size
        for key in questions.keys:
            size = <uint32_t>PyBytes_GET_SIZE(key)
            memcpy(at, &size, LENGTH_BYTES)
            memcpy(at + LENGTH_BYTES, PyBytes_AS_STRING(key), size)
            at += LENGTH_BYTES + size
        key = questions.keys[0]
        self.requests.add(request, self, self.roster.plan_of(PyBytes_AS_STRING(key)), questions,
                          questions.level, questions.timeout_ms)
        request.target, request.hedgeable = questions.member, True
        questions.deadline = request.deadline
        zero(&header)
        header.request, header.sent_hlc, header.level = request.id, self.env.clock.last, questions.level
        header.timeout_ms, header.flags = questions.timeout_ms, questions.flags
        if self.env.send(questions.member, make_frame(
                CONSULT, &header, b"", 0, PyBytes_AS_STRING(body), PyBytes_GET_SIZE(body))):
            return self.roster.silence.asked(questions.member, self.env.monotonic_ms)
        return self.let_go(request)

    cdef int receive(self, Request request, int position, const Frame* frame) except -1:
        """The answers, in the order of their keys: a + with version and value, a - if there is none, a t for
        another type, a d if the asker has to read it itself; empty: nobody knows. A ? with a version comes
        before an answer that may not be settled. Raises BadFrame."""
        cdef Questions questions = <Questions>request.sink
        if frame.kind != CONSULTED:
            return 0
        self.requests.learn_usual(request)
        self.end(request)
        cdef Waits* outer = swap_ending(&request.deadline.waits)
        try:
            return hand_out(self, questions, frame)
        finally:
            swap_ending(outer)

    cdef int compare(self, Questions questions, bytes key, const char* version) except -1:
        """Remember of a key that the replica here has what the other one has."""
        cdef Plan plan = self.roster.plan_of(PyBytes_AS_STRING(key))
        cdef Row row
        cdef uint64_t[4] theirs
        if not self.holder.shares_with(plan, questions.member) or (
                self.env.store.read(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row) != FOUND):
            return 0
        memcpy(theirs, version, VERSION_BYTES)
        if row.actor & 1 or row.hlc != theirs[0] or row.actor != theirs[1] or (
                row.annotation != theirs[2] or row.expiry.word != theirs[3]):
            return 0
        return self.holder.mark(plan, key, 1 << plan.mine | 1 << plan.position(questions.member),
                                questions.beat)

    # -- nobody answers -----------------------------------------------------------------------

    cdef int let_go(self, Request request) except -1:
        cdef Questions questions = <Questions>request.sink
        if request.result != OPEN:
            return 0
        charge_silence(self.roster, request)
        self.end(request)
        return self.read_otherwise(questions, 0)

    cdef int read_otherwise(self, Questions questions, Py_ssize_t at) except -1:
        """All from that place on."""
        cdef Py_ssize_t i
        for i in range(at, len(questions.keys)):
            self.rest(questions.keys[i])
            read_instead(self, questions, i)
        return 0

    def end(self, Request request):
        request.result, request.sink = SUCCESS, None
        self.requests.forget(request)

    def rest(self, bytes key):
        self.unanswered += 1
        self.resting[self.roster.plan_of(PyBytes_AS_STRING(key)).partition] = self.env.monotonic_ms + REST_MS

    cdef int judge(self, Request request) except -1:
        """There is nothing to count."""
        return 0

    cdef int hedge(self, Request request) except -1:
        self.requests.hedges += 1
        return self.let_go(request)

    cdef int target_lost(self, Request request) except -1:
        return self.let_go(request)

    cdef object give_up(self, Request request):
        self.let_go(request)
        return None

    # -- clients of other nodes ---------------------------------------------------------------

    cdef int receive_questions(self, object link, const Frame* frame) except -1:
        """Of a key that the lease does not cover yet a quorum is heard, as for a client of this node: from
        then on it does. Raises BadFrame."""
        cdef const char* at = frame.body
        cdef const char* end = at + frame.body_bytes
        cdef uint64_t steady_ms = self.env.steady_ms()
        cdef Py_ssize_t size
        cdef AnswerSheet answers = AnswerSheet.__new__(AnswerSheet)
        answers.consulting, answers.link, answers.number = self, link, frame.header.request
        answers.values, answers.missing = [], 1
        while at < end:
            size = take_part(&at, end)
            if not is_stored_key(<const uint8_t*>at, size):
                raise BadFrame("a question about what is no stored key")
            answer = NOT_ANSWERED if answers.bytes > ANSWER_BYTES_MAX else self.answer(
                at, <uint32_t>size, frame.header.level, steady_ms)
            if answer is None and self.reads.is_cold and (answers.values or at + size < end):
                answer = ON_DISK           # the other keys shall not wait for the disk
            answers.values.append(answer)
            answers.bytes += 0 if answer is None else PyBytes_GET_SIZE(answer)
            if answer is None:
                self.find_out(answers, at[:size], frame)
            at += size
        return answers.come()

    cdef bytes answer(self, const char* key, uint32_t size, int level, uint64_t steady_ms):
        """None where this node cannot tell by itself, or at once."""
        cdef Row row
        cdef int found
        try:
            found = self.reads.look(key, size, level, steady_ms, &row, True)
        except (levels.BadLevel, StoreError):
            return None
        if found == PENDING:
            return None
        self.reads.begun += 1
        if found != FOUND:
            return NO_STRING
        if not needs_settling(key) or self.reads.settled.allows(
                self.roster.plan_of(key), level, key, size, &row):
            return shown(&row, self.env.clock.now_ms)
        if has_passed(row.expiry, self.env.clock.now_ms):
            return None
        return proposed(&row, self.env.clock.now_ms) if is_plain_write(&row) else ON_DISK

    cdef int find_out(self, AnswerSheet answers, bytes key, const Frame* frame) except -1:
        cdef Owed owed = Owed.__new__(Owed)
        owed.answers, owed.place = answers, len(answers.values) - 1
        answers.missing += 1
        try:
            self.reads.read(key, frame.header.level, frame.header.timeout_ms, owed,
                            frame.header.flags & (STRICT | SLOPPY))
        except levels.BadLevel:
            owed.take(NOT_ANSWERED)
        return 0


cdef int hand_out(Consulting consulting, Questions questions, const Frame* frame) except -1:
    cdef const char* at = frame.body
    cdef const char* end = at + frame.body_bytes
    cdef Py_ssize_t size, i, count = len(questions.keys)
    for i in range(count):
        try:
            size = take_part(&at, end)
            check_answer(at, size)
        except BadFrame:
            consulting.read_otherwise(questions, i)
            raise
        if size and at[0] == c"?":
            await_writer(consulting, questions, i, at + 1, size - 1)
        else:
            give(consulting, questions, i, at, size)
        at += size
    return 0


cdef int check_answer(const char* at, Py_ssize_t size) except -1:
    if size and at[0] in b"+?" and size <= VERSION_BYTES:
        raise BadFrame("a value without its version")
    if size > 1 + VERSION_BYTES and at[0] == c"?" and at[1 + VERSION_BYTES] == c"+":
        check_answer(at + 1 + VERSION_BYTES, size - 1 - VERSION_BYTES)
    return 0


cdef int give(Consulting consulting, Questions questions, Py_ssize_t i, const char* at,
              Py_ssize_t size) except -1:
    cdef Fingerprint fingerprint
    if size == 0 or at[0] == c"d":
        if size == 0:
            consulting.rest(questions.keys[i])
        return read_instead(consulting, questions, i)
    if at[0] == c"+":
        consulting.compare(questions, questions.keys[i], at + 1)
        return (<Sink>questions.sinks[i]).consulted(at + 1 + VERSION_BYTES, size - 1 - VERSION_BYTES)
    if size == 1 + sizeof(Fingerprint) and isinstance(questions.sinks[i], FingerprintSink):
        memcpy(&fingerprint, at + 1, sizeof(Fingerprint))
        return (<FingerprintSink>questions.sinks[i]).take(fingerprint)
    return (<Sink>questions.sinks[i]).consulted(NULL, OTHER_TYPE if at[0] == c"t" else 0)


cdef int await_writer(Consulting consulting, Questions questions, Py_ssize_t i, const char* at,
                      Py_ssize_t size) except -1:
    """Give the answer behind the version at `at` once that is settled."""
    cdef bytes key = questions.keys[i]
    cdef Plan plan = consulting.roster.plan_of(PyBytes_AS_STRING(key))
    cdef uint64_t[4] version
    memcpy(version, at, VERSION_BYTES)
    cdef Row row = Row(NULL, 0, version[0], version[1], expiry_from(version[3]), 0, False)
    if consulting.reads.settled.allows(plan, questions.level, key, <uint32_t>len(key), &row):
        return give(consulting, questions, i, at + VERSION_BYTES, size - VERSION_BYTES)
    cdef Proposal proposal = Proposal.__new__(Proposal)
    proposal.consulting, proposal.questions, proposal.place, proposal.row = consulting, questions, i, row
    proposal.answer = at[VERSION_BYTES:size]
    if consulting.reports.ask(plan, questions.level, key, row.hlc, row.actor, proposal):
        return 0
    return read_instead(consulting, questions, i)


@cython.final
cdef class Proposal(Listener):
    """An answer that waits for the end of its write. `row` has no value."""

    cdef Consulting consulting
    cdef Questions questions
    cdef Py_ssize_t place
    cdef Row row
    cdef bytes answer

    cdef int hear(self, bint is_settled) except -1:
        cdef bytes key = self.questions.keys[self.place]
        cdef Plan plan = self.consulting.roster.plan_of(PyBytes_AS_STRING(key))
        if is_settled and self.consulting.reads.settled.allows_ended(
                plan, self.questions.level, key, &self.row):
            return give(self.consulting, self.questions, self.place, self.answer, len(self.answer))
        return read_instead(self.consulting, self.questions, self.place)


cdef int read_instead(Consulting consulting, Questions questions, Py_ssize_t at) except -1:
    """Have a key read in the usual way. That read goes on with the account of what was waited for."""
    cdef uint64_t read_id = consulting.requests.next_id + 1
    (<Sink>questions.sinks[at]).not_consulted()
    cdef Request read = consulting.requests.find(read_id)
    if read is not None:
        read.deadline.waits = questions.deadline.waits
    return 0


@cython.no_gc
cdef class AnswerSheet:
    """To one frame of questions: it leaves when none is `missing`."""

    cdef int come(self) except -1:
        cdef Header header
        cdef bytes body
        self.missing -= 1
        if self.missing:
            return 0
        body = b"".join(self.values)
        zero(&header)
        header.request, header.sent_hlc = self.number, self.consulting.env.clock.last
        return self.consulting.env.answer(self.link, make_frame(
            CONSULTED, &header, b"", 0, PyBytes_AS_STRING(body), PyBytes_GET_SIZE(body)))


@cython.no_gc
cdef class Owed(Sink):
    """The answer to one of them that others have to be heard for."""

    cdef int done(self, Request request) except -1:
        cdef Row row
        if request.result != SUCCESS:
            return self.take(NOT_ANSWERED)
        if needs_job(<Read>request):       # the client's node reads it itself, and then has it run
            return self.take(ON_DISK)
        if not (<Read>request).found:
            return self.take(NO_STRING)
        lend(<Read>request, &row)
        return self.take(shown(&row, self.answers.consulting.env.clock.now_ms))

    cdef int take(self, bytes answer) except -1:
        if self.answers.bytes > ANSWER_BYTES_MAX:
            answer = NOT_ANSWERED
        self.answers.values[self.place] = answer
        self.answers.bytes += PyBytes_GET_SIZE(answer)
        return self.answers.come()


cdef bytes shown(const Row* row, uint64_t now_ms):
    """What GET shows of a record, with its length before it."""
    cdef bytes answer
    cdef char* to
    cdef uint32_t length
    cdef uint64_t[4] version
    cdef Unwrapped string
    cdef Fingerprint fingerprint
    version[0], version[1], version[2], version[3] = row.hlc, row.actor, row.annotation, row.expiry.word
    if is_head(row):
        fingerprint = fingerprint_of(row, now_ms)
        return (LIVE_HEAD if fingerprint.digest else DEAD_HEAD) + (<char*>&fingerprint)[:sizeof(Fingerprint)]
    if not take_shown(row, now_ms, &string):
        return NO_STRING
    answer = PyBytes_FromStringAndSize(NULL, LENGTH_BYTES + 1 + VERSION_BYTES + string.value_bytes)
    to, length = PyBytes_AS_STRING(answer), 1 + VERSION_BYTES + string.value_bytes
    memcpy(to, &length, LENGTH_BYTES)
    to[LENGTH_BYTES] = c"+"
    memcpy(to + LENGTH_BYTES + 1, version, VERSION_BYTES)
    memcpy(to + LENGTH_BYTES + 1 + VERSION_BYTES, string.value, string.value_bytes)
    return answer


cdef bytes proposed(const Row* row, uint64_t now_ms):
    """The same for a plain write that may not be settled."""
    cdef bytes answer = shown(row, now_ms)
    cdef uint64_t[4] version = [row.hlc, row.actor, row.annotation, row.expiry.word]
    cdef uint32_t length = 1 + VERSION_BYTES + len(answer) - LENGTH_BYTES
    return b"".join(((<char*>&length)[:LENGTH_BYTES], b"?", (<char*>version)[:VERSION_BYTES],
                     answer[LENGTH_BYTES:]))
