"""The job of one step of an attempt, for partitions that have the same replicas and the same leader.

    body   := "%" | step | read level | read time-out | header | part*                          (parts.pyx)
    reply  := an array with a part for each of those, and perhaps the partitions that were not done

A part is its own receipt. So the job counts as one without effects, and is simply sent again if its answer is
lost.
"""

from cluster.atomic.marking cimport need_all
from cluster.atomic.view cimport View
from cluster.bus.wire cimport STRICT
from cluster.placement.keys cimport DATABASE_AT, WHOLE, is_stored_key
from cluster.settling.settled cimport is_plain_actor
from cluster.storage.database cimport Database
from cluster.versions.fields cimport Input, take_number
from cluster.versions.hlc cimport LOGICAL_BITS
from libc.stdint cimport uint8_t, uint64_t
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.across.parts cimport (
    ABORT, CHECK, COMMANDS, COMMIT, DECIDE, DONE, HEADER, HOLD, HOLD_FIRST, INSPECT, NAMES, PIN, PINNING,
    READ, REPEATED, REPLIES, REREAD, TIMES, TRY, UNPIN, VALIDATE, VERSIONS, WATCH, WATCHES, Part, Share,
    part_key, take_header, take_part, write_header, write_number, write_part)
from resp_kv.routing.across.steps cimport run_step
from resp_kv.routing.execute.context cimport CommandContext
from resp_kv.routing.execute.forwarding cimport RoutedJob

from cluster.bus.wire import BadFrame
from cluster.errors import NeedsDisk, StoreError
from cluster.quorum.failure import refusal
from cluster.versions.fields import Malformed
from resp_kv.commands import load
from resp_kv.messages.events import misses_among
from resp_kv.resp.encoding import elements_of
from resp_kv.resp.values import Encoded
from resp_kv.routing.across.messages import bundled
from resp_kv.routing.across.pins import FEW_KEYS

STEP_REQUEST = b"%"
EXEC = load()[b"exec"]
DAMAGED = "a damaged step of a transaction"
NO_LOG = refusal("NOQUORUM the level of this transaction is no majority of a partition's replicas now")
cdef uint64_t RECENT_MS = 1000     # for which a plain write lets a leader expect further ones


cdef StepJob make_step_job(Roster roster, Step step, Header header, list requests, Levels levels):
    cdef StepJob job = StepJob.__new__(StepJob)
    cdef Part part
    cdef Share share
    job.begin(None, [], 0, header.resp, None, levels)
    job.step, job.header, job.requests, job.queued = step, header, requests, []
    job.is_transaction = True
    job.needs_log = step not in (READ, VALIDATE, WATCH, PIN, UNPIN, REREAD, TRY)
    job.of_many = len(requests) > 1
    job.stored = [share.key for part in requests for share in part.shares if share.key]
    if job.needs_log and step != CHECK:
        job.stored += [part_key(part.partition << roster.slot_shift, header.lane) for part in requests]
    return job


cdef class StepJob(Job):
    cdef list reads(self, bint is_logged):
        """Like a batch, it expects to find its keys at hand."""
        return []

    cdef list further_reads(self, node):
        return list(self.stored)

    def senders(self):
        """To its report, the job is one EXEC."""
        return [(None if self.group is None else self.group.client, [(EXEC, [b"exec"])])]

    def holder_age_hlc(self):
        return self.header.age_hlc if self.step in (HOLD, HOLD_FIRST) or self.pins_keys() else 0

    def pins_keys(self):
        return self.step in (HOLD, READ, PIN, TRY) and (<Part>self.requests[0]).pins

    def joins_keys(self):
        """Once an attempt is past its holds, complete marks stand in for ties."""
        return self.step in (HOLD, HOLD_FIRST, READ, TRY)

    def passes_pins(self):
        return True

    def ends_transaction(self):
        return self.step in (DECIDE, COMMIT, ABORT)

    cpdef object run_for(self, CommandContext context, view):
        cdef bint releases = self.step in (DECIDE, COMMIT, ABORT)
        if not is_ordered(view):
            raise StoreError(NO_LOG)
        self.wakeups = None                # only clients of whole databases wait at a leader
        context.reply, context.may_wait = ReplyBuffer.__new__(ReplyBuffer), False
        context.reply.resp3 = self.resp == 3
        (<View>view).coordinator.prefetch_all(self.stored)
        router = (<RoutedJob?>(<View>view).execution.task).router
        pins = router.across.pins
        try:
            answers = run_step(context, router.locks.mark_waits, self.step, self.header, self.requests)
        except NeedsDisk:
            if self.pins_keys() and self.step != PIN and (<View>view).overlay.held_key is None:
                self.pin(pins, view, self.requests)        # or plain writes would come in while it reads
            need_all(view, self.stored)
            raise
        if (<View>view).reads.lacks():     # it has run on guesses, and runs again
            return None
        if self.step in (HOLD, HOLD_FIRST):
            self.messages = [one for one in self.messages if not misses_among([one])]      # they come later
        if self.pins_keys() or self.expects_plain_writes(view, router, answers):
            self.pin(pins, view, [request for request, answer in zip(self.requests, answers)
                                  if answer.verdict == DONE])
        elif pins.by_part and (releases or self.step in (CHECK, VALIDATE, UNPIN)):
            releases |= pins.remove(self.header, self.requests)
        if releases:
            router.locks.mark_waits.release(self.stored, router.locks)
        if self.messages:
            self.messages = bundled(context.real, self.header, self.messages, self.report)
        return Encoded(encoded_answers(self.step, answers))

    def expects_plain_writes(self, View view, router, list answers):
        """Return whether this is a HOLD of many keys whose check would probably fail, since some of them have
        just been set, or writes have just met other pins. The leader then pins them unasked. At a distance
        that would not do without detours."""
        if self.step not in (HOLD, HOLD_FIRST) or len(self.stored) - len(self.requests) <= FEW_KEYS or (
                view.coordinator.roster.farthest_ms):
            return False
        cdef uint64_t since_ms = view.clock.now_ms - RECENT_MS
        return router.locks.mark_waits.plain_write_ms >= since_ms or (
            has_plain_write(answers, since_ms << LOGICAL_BITS))

    def pin(self, pins, View view, list requests):
        """Where no leader can be elected, no write could wait in the log."""
        for request in requests if view.leader is not None else ():
            pins.add(self.header, request, self.step != PIN)

    cpdef bytes encoded(self, scripts=None, bint with_texts=False):
        cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
        out.raw(<bytes>STEP_REQUEST, 1)
        write_number(out, self.step)
        write_number(out, self.levels.read)
        write_number(out, self.levels.read_timeout_ms)
        write_header(out, self.header)
        for part in self.requests:
            write_part(out, part, fields_of_request(self.step, part))
        return out.start[:out.size]


cdef bint has_plain_write(list answers, uint64_t since_hlc) except -1:
    cdef Part answer
    cdef Share share
    for answer in answers:
        for share in answer.shares:
            if share.version.hlc >= since_hlc and is_plain_actor(share.version.actor):
                return True
    return False


cdef bint is_ordered(View view) except -1:
    """Return whether a run has its place in the log over all replicas. Where disks let no leader be elected,
    a survey gives one to a step that only reads."""
    if view.leader is not None:
        return not view.leader.log.is_local
    survey = None if view.execution is None else (<RoutedJob?>view.execution.task).survey
    return survey is not None and not survey.election.log.is_local


def decoded_step(router, command):
    """Return the job of an IncomingCommand. Raises BadFrame."""
    cdef bytes body = command.body
    cdef Input source = Input(<const uint8_t*>body + 1, <const uint8_t*>body + len(body))
    cdef Roster roster = router.coordinator.roster
    cdef list requests = []
    try:
        step = take_number(&source)
        read_level = take_number(&source)
        levels = Levels(read_level, command.level, take_number(&source), command.timeout_ms, STRICT)
        header = take_header(&source)
        while source.at < source.end:
            requests.append(take_part(&source, True))
            check_request(roster, router.node.keyspaces, requests[-1], step in (INSPECT, WATCH, TRY))
    except (Malformed, OverflowError) as error:
        raise BadFrame(f"{DAMAGED}: {error}") from None
    if step > TRY or not requests or header.home >= len(roster.plans) or (
            step <= INSPECT and not header.lane) or (step < INSPECT and not header.number):
        raise BadFrame(DAMAGED)
    cdef StepJob job = make_step_job(roster, <Step>step, header, requests, levels)
    if len(set(job.stored)) != len(job.stored):
        raise BadFrame(DAMAGED)
    return job


cdef int check_request(Roster roster, list keyspaces, Part part, bint has_only_keys) except -1:
    cdef Share share
    if part.partition >= len(roster.plans) or (part.partitions and max(part.partitions) >= len(roster.plans)):
        raise BadFrame(DAMAGED)
    for share in part.shares:
        if share.db >= len(keyspaces) or ((share.key or has_only_keys) and not (
                is_stored_key(share.key, len(share.key))
                and roster.plan_of(share.key).partition == part.partition
                and <uint8_t>share.key[DATABASE_AT] == (<Database>keyspaces[share.db]).database < WHOLE)):
            raise BadFrame(DAMAGED)
    return 0


cdef int fields_of_request(Step step, Part request) noexcept:
    if step in (HOLD, HOLD_FIRST, READ, TRY):
        return NAMES | COMMANDS | WATCHES | PINNING * request.pins | TIMES * (request.time_ms != 0)
    if step == PIN:
        return NAMES | PINNING * request.pins
    if step == REREAD:
        return NAMES | COMMANDS | TIMES
    return NAMES | TIMES | (VERSIONS if step == VALIDATE or (step == CHECK and request.compares_reads) else 0)


cdef int fields_of_answer(Step step, Part answer) except -1:
    if answer.verdict != DONE and answer.verdict != REPEATED:
        return NAMES
    if step == INSPECT:
        return HEADER | TIMES
    if step == WATCH:
        return WATCHES
    if step == TRY:
        return TIMES | REPLIES | VERSIONS | WATCHES
    return TIMES | REPLIES | (VERSIONS if step == READ or answer.compares_reads else 0)


cdef bytes encoded_answers(Step step, list answers):
    cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer), one = ReplyBuffer.__new__(ReplyBuffer)
    out.header(c"*", len(answers))
    for answer in answers:
        one.truncate(0)
        write_part(one, answer, fields_of_answer(step, answer))
        out.bulk(one.start, one.size)
    return out.start[:out.size]


cdef list answers_in(StepJob job, bytes reply):
    """Return a Part for each request of a job, or None where its entry has failed. Raises ValueError."""
    cdef list elements = elements_of(reply), answers = []
    cdef bytes element
    cdef Input source
    cdef Part answer
    undone = set(map(int, elements.pop().split()[1:])) if len(elements) == len(job.requests) + 1 else None
    if len(elements) != len(job.requests):
        raise ValueError("answers to other requests")
    for element in elements:
        source = Input(element, <const uint8_t*>element + len(element))
        while source.at[0] != c"\n":
            source.at += 1
        source.at += 1
        answer = take_part(&source, True)
        answers.append(None if undone is not None and answer.partition in undone else answer)
    return answers
