"""One step of an attempt, sent to the leaders of its partitions.

Partitions with the same replicas and the same leader share a job, as those of a batch do. Such a job waits
for no key and for no election, so whatever it has not done goes again for each partition by itself.

Only a window of jobs runs at a time, so that a large transaction neither fills the memory nor holds up other
clients. How much a key weighs is guessed from the answers so far. A round sends no more once these show that
the transaction will be refused.
"""

cimport cython
from cluster.atomic.task cimport Levels
from cluster.bus.deadline cimport Deadline, Waits
from cluster.bus.roster cimport Roster
from cluster.bus.waits cimport FOR_LOCK, THIS_NODE, charge, end_wait, swap_ending
from resp_kv.routing.across.bounds cimport JOB_WEIGHT_MAX, refusal_of_sizes
from resp_kv.routing.across.parts cimport (
    ABORT, COMMIT, DECIDE, DONE, HOLD, HOLD_FIRST, MUST_WAIT, NEEDS_KEYS, READ, TRY, WATCH, Header, Part,
    Share, Step, new_part)
from resp_kv.routing.across.step_job cimport StepJob, answers_in, make_step_job
from resp_kv.routing.execute.forwarding cimport route_job

import logging
from collections import deque
from functools import partial

from cluster.quorum.failure import Failure, as_failure
from cluster.quorum.levels import QUORUM

log = logging.getLogger(__name__)

BROKEN = Failure("ERR internal error, see the server's log")

cdef enum:
    GUESSED_KEY_BYTES = 2048       # that a key counts for beside its commands, before the first answer
    BLIND_JOBS_MAX = 8             # for single partitions, before the first answer
    RUNNING_BYTES_MAX = 4 << 20    # from which on further jobs wait
    REFUSED_PAUSE_MS = 100         # before a refused commit goes again


@cython.final
cdef class Round:
    """When it has ended, each partition has a Part in `answers` or a Failure in `failures`. `objections` are
    the answers whose verdict is not DONE. The jobs share a `deadline`, unless that is None. The `group`
    is that of its transactions, if it has any."""

    cdef object router, deadline, group, then, unsent
    cdef Roster roster
    cdef Levels levels
    cdef readonly Step step
    cdef readonly Header header
    cdef readonly list requests, objections
    cdef readonly dict answers, failures
    cdef readonly Py_ssize_t jobs          # that it has sent
    cdef readonly list spared              # the partitions that have failed without being asked
    cdef Py_ssize_t running_bytes
    cdef Py_ssize_t key_count, weight, reply_bytes     # of the answers
    cdef bint is_sending, has_resent

    def __init__(self, router, Step step, Header header, list requests, Levels levels, deadline=None,
                 group=None):
        self.router, self.roster = router, router.coordinator.roster
        self.step, self.header, self.requests = step, header, requests
        self.levels, self.deadline, self.group = levels, deadline, group
        self.answers, self.failures, self.objections = {}, {}, []
        self.unsent, self.spared = deque(), []
        if step == ABORT:                  # it must not fail for the replica that has made a HOLD fail
            self.levels = Levels(QUORUM, QUORUM, levels.read_timeout_ms, levels.write_timeout_ms,
                                 levels.flags)

    def start(self, then):
        """`then()` is called once, perhaps before this returns."""
        cdef dict groups = {}, sizes = {}
        cdef Part part
        self.then = then
        for part in self.requests:
            scope = scope_of(self.roster, part, self.levels)
            if scope not in groups or sizes[scope] >= JOB_WEIGHT_MAX:
                groups[scope], sizes[scope] = [], 0
                self.unsent.append(groups[scope])
            (<list>groups[scope]).append(part)
            sizes[scope] += self.size_of(part)
        self.send_more()

    cpdef send_more(self):
        """Jobs may end at once. So after a window's worth of them, other clients get a turn."""
        cdef Py_ssize_t sent_bytes = 0
        if self.is_sending:
            return
        self.is_sending = True
        while self.unsent and self.running_bytes < RUNNING_BYTES_MAX and not self.stop_if_refused():
            if sent_bytes >= RUNNING_BYTES_MAX:
                self.roster.env.call_later(0, self.send_more)
                break
            sent_bytes += self.send(self.unsent.popleft())
        self.is_sending = False
        if self.then is not None and len(self.answers) + len(self.failures) == len(self.requests):
            then, self.then = self.then, None
            for transaction in () if self.group is None else self.group.transactions:
                end_wait(&(<Deadline?>transaction.deadline).waits, self.roster.env)
            then()

    cdef bint stop_if_refused(self) except -1:
        if not (self.key_count or self.failures) or self.step not in (HOLD, READ):
            return False
        failure = next(iter(self.failures.values()), None) or refusal_of_sizes(
            self.router.node.config, self.weight if self.step == HOLD else 0, self.reply_bytes)
        if failure is None:
            return False
        self.spared += [part.partition for requests in self.unsent for part in requests]
        self.failures.update(dict.fromkeys(self.spared, failure))
        self.unsent.clear()
        return True

    cdef Py_ssize_t send(self, list requests) except -1:
        cdef StepJob job = make_step_job(self.roster, self.step, self.header, requests, self.levels)
        cdef Py_ssize_t size = 0
        for part in requests:
            size += self.size_of(part)
        if self.has_resent and not self.key_count and self.step in (HOLD, READ, TRY):
            size = max(size, RUNNING_BYTES_MAX // BLIND_JOBS_MAX)
        self.jobs += 1
        self.running_bytes += size
        job.group = self.group
        if self.deadline is not None:
            job.deadline = self.deadline.for_part(self.roster)
        route_job(self.router, job, partial(self.hear, job, size))
        return size

    def hear(self, StepJob job, Py_ssize_t size, bytes reply, error):
        cdef list answers = None
        cdef Py_ssize_t at
        self.running_bytes -= size
        if error is None and reply.startswith(b"-"):
            error = reply[1:-2].decode(errors="surrogateescape")
        if error is None:
            try:
                answers = answers_in(job, reply)
            except ValueError:
                log.exception("a leader has sent a damaged answer to a step of a transaction")
                error = BROKEN
        if error is None and self.deadline is not None:
            self.note_progress(job.deadline)
        if error is not None and len(job.requests) == 1:
            self.take_failure(job.requests[0], as_failure(error))
        else:
            for at in range(len(job.requests)):
                self.take(job.requests[at], None if answers is None else answers[at])
        self.send_more()

    def take_failure(self, Part request, failure):
        """A refused commit would leave its clients in doubt. So it goes again while they have time, unless
        too few replicas are alive for its level."""
        if self.step in (DECIDE, COMMIT) and failure.definite and self.deadline is not None and (
                self.deadline.may_begin(self.roster, None) and self.roster.can_meet(
                    self.roster.plans[request.partition], self.levels.write, True)):
            self.roster.env.call_later(REFUSED_PAUSE_MS, partial(self.send_again, request))
        else:
            self.failures[request.partition] = failure

    def send_again(self, Part request):
        self.take(request, None)
        self.send_more()

    cdef int note_progress(self, Deadline of_job) except -1:
        """Later jobs need time for their retries, also after a long queue or much work."""
        cdef Deadline shared = self.deadline
        shared.last_ms = max(shared.last_ms, of_job.last_ms)
        if (self.unsent and not self.has_resent) or self.weight > RUNNING_BYTES_MAX:
            shared.renew_in_queue(self.roster, self.levels.write_timeout_ms)
        return 0

    cdef int take(self, Part request, Part answer) except -1:
        cdef Part again
        if answer is None or answer.verdict == MUST_WAIT:
            self.has_resent = True
            self.unsent.append([request])
        elif answer.verdict == NEEDS_KEYS:
            again = new_part(request.partition, answer.shares)
            again.time_ms, again.weight = request.time_ms, answer.weight
            self.unsent.append([again])
        else:
            self.answers[request.partition] = answer
            if answer.verdict != DONE:
                self.objections.append(answer)
            elif self.step in (HOLD, HOLD_FIRST, READ, TRY, WATCH):
                self.note_sizes(request, answer)
        return 0

    cdef int note_sizes(self, Part request, Part answer) except -1:
        cdef Share share
        request.weight = answer.weight
        self.key_count += len(request.shares)
        self.weight += answer.weight
        for share in answer.shares:
            self.reply_bytes += len(share.replies)
        return 0

    cdef Py_ssize_t size_of(self, Part part) except -1:
        cdef Py_ssize_t size = 0, key_bytes = GUESSED_KEY_BYTES
        cdef Share share
        if part.weight or not part.shares:
            return part.weight or key_bytes
        if self.key_count:
            key_bytes = (self.weight + self.reply_bytes) // self.key_count
        for share in part.shares:
            size += max(key_bytes, len(share.key) + len(share.commands))
        return size


cpdef int scope_of(Roster roster, Part part, Levels levels) except? -1:
    """Return a number that is equal for the parts which may share a job."""
    if not part.shares:
        return part.partition
    return roster.wide_scope_of((<Share>part.shares[0]).key, levels.write)


@cython.final
cdef class Driver:
    """Runs a generator that yields what it waits for: anything with `start(then)`, such as a Round."""

    cdef object steps
    cdef bint is_running, may_go_on

    def __init__(self, steps):
        self.steps = steps

    def go_on(self):
        self.may_go_on = True
        if self.is_running:
            return
        self.is_running = True
        try:
            while self.may_go_on and (awaited := next(self.steps, None)) is not None:
                self.may_go_on = False
                awaited.start(self.go_on)
        except Exception:
            self.steps.close()
            raise
        finally:
            self.is_running = False


# -- what a transaction has waited for, which the slow log shows (cluster/bus/waits.pyx) --------

def end_queueing(Roster roster, list transactions):
    """Since their last round, these have waited for other transactions of their node."""
    for transaction in transactions:
        charge(&(<Deadline?>transaction.deadline).waits, roster.env, FOR_LOCK, THIS_NODE)


def answer_after(Deadline deadline, then, reply, error):
    """Call `then(reply, error)`, so that the client inherits the waits of all rounds."""
    cdef Waits* outer = swap_ending(&deadline.waits)
    try:
        then(reply, error)
    finally:
        swap_ending(outer)
