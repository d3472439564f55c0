"""How the nodes tell each other what is settled (settled.pyx).

A node *reports* its account, and how far the logs that it leads are complete, to the replicas that it has
written to. One report covers all earlier writes, so it is sent rarely, and a lost one does no harm. A read
that meets a later plain write *asks* the node that has stamped it, which answers with a report when that
write has ended.

    SETTLED_YET   key, hlc and actor of the write
    SETTLED       actor, annotation, deadline: the process, `until_hlc` and `weak_hlc` of its account
                  key: its doubts, (first u64, last u64, keys u64)*     body: (partition u64, complete u64)*
                  as an answer: the hlc that was asked about, and the status APPLIED if that is settled
"""

cimport cython
from cluster.bus.wire cimport APPLIED, NOTHING, SETTLED, SETTLED_YET, Header, make_frame, zero
from cluster.settling.own_stamps cimport DOUBTFUL, STILL_OPEN
from cluster.settling.settled cimport process_of
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.string cimport memcpy

from cluster.branches import reached
from cluster.timing import timers
from cluster.versions.writers import NODE_BITS

cdef uint64_t node_bits = NODE_BITS
cdef enum:
    REPORT_MS = 100            # and MEMBER_MS more for each member, so that their number hardly matters
    MEMBER_MS = 2
    LOOK_MS = 10
    OVERDUE_MAX = 1024


cdef struct LogState:
    uint64_t partition, complete_hlc


@cython.final
cdef class Question(Listener):
    """The reads that wait for one write."""

    cdef Reports reports
    cdef tuple name
    cdef list listeners
    cdef uint64_t due_ms

    cdef int hear(self, bint is_settled) except -1:
        cdef Listener listener
        if self.reports.questions.get(self.name) is self:
            del self.reports.questions[self.name]
            for listener in self.listeners:
                listener.hear(is_settled)
        return 0


@cython.final
cdef class Asker(Listener):
    """Another node that waits for a write of this one."""

    cdef Reports reports
    cdef object link
    cdef uint64_t hlc

    cdef int hear(self, bint is_settled) except -1:
        return self.reports.env.answer(self.link, self.reports.report(self.hlc, is_settled, b""))


@cython.final
cdef class Reports:
    def __init__(self, Settled settled):
        self.settled, self.own, self.roster = settled, settled.own, settled.roster
        self.env = self.roster.env
        self.questions, self.writers, self.overdue = {}, {}, set()

    def use_members(self, list members):
        self.writers = {int(member.node_id[:8], 16) << 32 & node_bits: number
                        for number, member in enumerate(members)}

    # -- asking -------------------------------------------------------------------------------

    cdef bint ask(self, Plan plan, int level, bytes key, uint64_t hlc, uint64_t actor,
                  Listener listener) except -1:
        """Return whether the listener will hear how the plain write of a stored key has ended. It hears that
        the write is not settled if that takes too long."""
        cdef int writer = self.writers.get(actor & node_bits, -1)
        cdef tuple name = (writer, hlc)
        cdef Question question = self.questions.get(name)
        if question is None:
            question = Question.__new__(Question)
            if writer < 0 or name in self.overdue or (
                    not put_question(self, question, writer, key, hlc, actor)):
                return False
            question.reports, question.name, question.listeners = self, name, []
            question.due_ms = self.env.monotonic_ms + timers.SETTLING.at(max(
                self.roster.silence.distance_ms[writer], self.roster.distance_at(plan, level)),
                self.env.timers.sync_ms(plan.replicas))
            self.questions[name] = question
            set_timer(self)
        reached("a read waits for the end of a write")
        question.listeners.append(listener)
        self.waits += 1
        return True

    def end_overdue(self):
        cdef Question question
        self.has_timer = False
        for question in list(self.questions.values()):
            if question.due_ms <= self.env.monotonic_ms:
                reached("a read waits for a write in vain")
                if len(self.overdue) >= OVERDUE_MAX:
                    self.overdue.clear()
                self.overdue.add(question.name)
                question.hear(False)
        if self.questions:
            set_timer(self)

    cdef int receive_report(self, int member, const Frame* frame) except -1:
        """Raises BadFrame."""
        cdef LogState log
        cdef Py_ssize_t at
        if self.env.clock.believes(frame.header.annotation) and (
                process_of(frame.header.actor) != self.own.process):
            self.settled.reporting_account(frame.header.actor).take(
                frame.header.annotation, frame.header.deadline_ms, frame.key, frame.key_bytes)
        for at in range(frame.body_bytes // sizeof(LogState)):
            memcpy(&log, frame.body + at * sizeof(LogState), sizeof(LogState))
            if log.partition < <size_t>len(self.roster.plans) and self.env.clock.believes(log.complete_hlc):
                self.settled.complete_hlc[log.partition] = max(self.settled.complete_hlc[log.partition],
                                                               log.complete_hlc)
        cdef Question question = self.questions.get((member, frame.header.hlc)) if frame.header.hlc else None
        return 0 if question is None else question.hear(frame.header.status == APPLIED)

    # -- reporting ----------------------------------------------------------------------------

    cdef int receive_question(self, object link, const Frame* frame) except -1:
        cdef Asker asker = Asker.__new__(Asker)
        asker.reports, asker.link, asker.hlc = self, link, frame.header.hlc
        if process_of(frame.header.actor) != self.own.process:
            return asker.hear(False)
        ending = self.own.ending_of(asker.hlc, frame.key)
        return self.own.listen(asker.hlc, asker) if ending == STILL_OPEN else asker.hear(ending != DOUBTFUL)

    cdef int tick(self) except -1:
        return self.send_news() if self.own.news_count and self.env.monotonic_ms >= self.due_ms else 0

    cdef int send_news(self) except -1:
        """The same members get the next report, too, while an open stamp keeps later ones out of it."""
        cdef OwnStamps own = self.own
        cdef int member, members = len(self.roster.members)
        cdef bytes frame = self.report(0, False, encoded_logs(self.settled, self.settled.completed))
        own.news_count = own.until_hlc < own.news_hlc
        self.settled.completed.clear()
        self.due_ms = self.env.monotonic_ms + REPORT_MS + MEMBER_MS * members
        for member in range(members):
            if own.has_news[member] and member != self.roster.me:
                self.env.send_soon(member, frame)
            own.has_news[member] &= own.news_count
        return 0

    def member_back(self, int member):
        """It may have restarted, or have missed reports."""
        if self.own.tail > 1:
            partitions = [plan.partition for plan in self.roster.plans
                          if member in plan.replicas and self.settled.complete_hlc[plan.partition]]
            self.env.send_soon(member, self.report(0, False, encoded_logs(self.settled, partitions)))

    cdef bytes report(self, uint64_t hlc, bint is_settled, bytes logs):
        cdef Header header
        cdef bytes doubts = self.own.encoded_doubts()
        zero(&header)
        header.sent_hlc, header.actor = self.env.clock.last, self.roster.actor
        header.annotation = min(self.own.until_hlc, self.env.clock.last)
        header.deadline_ms, header.hlc = self.own.weak_hlc, hlc
        header.status = APPLIED if is_settled else NOTHING
        return make_frame(SETTLED, &header, doubts, len(doubts), logs, len(logs))


cdef bint put_question(Reports reports, Question question, int writer, bytes key, uint64_t hlc,
                       uint64_t actor) except -1:
    """Return False if no answer can be expected."""
    cdef Roster roster = reports.roster
    cdef Header header
    if writer == roster.me:
        if process_of(actor) != reports.own.process or reports.own.ending_of(hlc, key) != STILL_OPEN:
            return False
        reports.own.listen(hlc, question)
        return True
    zero(&header)
    header.sent_hlc, header.hlc, header.actor = reports.env.clock.last, hlc, actor
    return roster.alive[writer] and not roster.silence.is_silent(writer, reports.env.monotonic_ms) and (
        reports.env.send(writer, make_frame(SETTLED_YET, &header, key, len(key), b"", 0)))


cdef int set_timer(Reports reports) except -1:
    if not reports.has_timer:
        reports.has_timer = True
        reports.env.call_later(LOOK_MS, reports.end_overdue)
    return 0


cdef bytes encoded_logs(Settled settled, partitions):
    cdef bytes body = PyBytes_FromStringAndSize(NULL, len(partitions) * sizeof(LogState))
    cdef char* at = PyBytes_AS_STRING(body)
    cdef LogState log
    for partition in sorted(partitions):
        log = LogState(partition, settled.complete_hlc[partition])
        memcpy(at, &log, sizeof(LogState))
        at += sizeof(LogState)
    return body
