"""One step of an attempt, sent to the leaders of its partitions.

Partitions with the same replicas and the same leader share a job, as those of a batch do. Such a job waits
for no key and for no election, so whatever it has not done goes again for each partition by itself.
"""

cimport cython
from cluster.atomic.task cimport Levels
from cluster.bus.roster cimport Roster
from resp_kv.routing.across.parts cimport (
    DONE, MUST_WAIT, NEEDS_KEYS, Header, Part, Share, Step, new_part)
from resp_kv.routing.across.step_job cimport StepJob, answers_in, make_step_job
from resp_kv.routing.execute.forwarding cimport route_job

import logging
from collections import deque
from functools import partial

from cluster.quorum.failure import Failure, as_failure

log = logging.getLogger(__name__)

BROKEN = Failure("ERR internal error, see the server's log")

cdef enum:
    KEY_BYTES = 256                # that a key counts for beside its commands
    JOB_BYTES_MAX = 256 << 10      # from which on a job takes no further partition
    RUNNING_BYTES_MAX = 2 << 20    # from which on further jobs wait


@cython.final
cdef class Round:
    """When it has ended, each partition has a Part in `answers` or a Failure in `failures`. `objections` are
    the answers whose verdict is not DONE. The jobs share a `deadline`, unless that is None."""

    cdef object router, deadline, client, then, unsent
    cdef Roster roster
    cdef Levels levels
    cdef readonly Step step
    cdef readonly Header header
    cdef readonly list requests, objections
    cdef readonly dict answers, failures
    cdef readonly Py_ssize_t jobs          # that it has sent
    cdef Py_ssize_t running_bytes
    cdef bint is_sending

    def __init__(self, router, Step step, Header header, list requests, Levels levels, deadline=None,
                 client=None):
        self.router, self.roster = router, router.coordinator.roster
        self.step, self.header, self.requests = step, header, requests
        self.levels, self.deadline, self.client = levels, deadline, client
        self.answers, self.failures, self.objections = {}, {}, []
        self.unsent = deque()

    def start(self, then):
        """`then()` is called once, perhaps before this returns."""
        cdef dict groups = {}, sizes = {}
        cdef Part part
        self.then = then
        for part in self.requests:
            scope = scope_of(self.roster, part, self.levels)
            if scope not in groups or sizes[scope] >= JOB_BYTES_MAX:
                groups[scope], sizes[scope] = [], 0
                self.unsent.append(groups[scope])
            (<list>groups[scope]).append(part)
            sizes[scope] += size_of(part)
        self.send_more()

    cpdef send_more(self):
        """Jobs may end at once. So after a window's worth of them, other clients get a turn."""
        cdef Py_ssize_t sent_bytes = 0
        if self.is_sending:
            return
        self.is_sending = True
        while self.unsent and self.running_bytes < RUNNING_BYTES_MAX:
            if sent_bytes >= RUNNING_BYTES_MAX:
                self.roster.env.call_later(0, self.send_more)
                break
            sent_bytes += self.send(self.unsent.popleft())
        self.is_sending = False
        if self.then is not None and len(self.answers) + len(self.failures) == len(self.requests):
            then, self.then = self.then, None
            then()

    cdef Py_ssize_t send(self, list requests) except -1:
        cdef StepJob job = make_step_job(self.roster, self.step, self.header, requests, self.levels)
        cdef Py_ssize_t size = 0
        for part in requests:
            size += size_of(part)
        self.jobs += 1
        self.running_bytes += size
        job.client = self.client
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
        if error is not None and len(job.requests) == 1:
            self.failures[(<Part>job.requests[0]).partition] = as_failure(error)
        else:
            for at in range(len(job.requests)):
                self.take(job.requests[at], None if answers is None else answers[at])
        self.send_more()

    cdef int take(self, Part request, Part answer) except -1:
        cdef Part again
        if answer is None or answer.verdict == MUST_WAIT:
            self.unsent.append([request])
        elif answer.verdict == NEEDS_KEYS:
            again = new_part(request.partition, answer.shares)
            again.time_ms = request.time_ms
            self.unsent.append([again])
        else:
            self.answers[request.partition] = answer
            if answer.verdict != DONE:
                self.objections.append(answer)
        return 0


cpdef int scope_of(Roster roster, Part part, Levels levels) except? -1:
    """Return a number that is equal for the parts which may share a job."""
    if not part.shares:
        return part.partition
    return roster.wide_scope_of((<Share>part.shares[0]).key, levels.write)


cdef Py_ssize_t size_of(Part part) except -1:
    cdef Py_ssize_t size = KEY_BYTES
    cdef Share share
    for share in part.shares:
        size += KEY_BYTES + len(share.key) + len(share.commands)
    return size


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
