"""The commands of one turn go to their leader in batches, one for each partition or whole database.

    client 1: INCR a  HSET h f 1  \\
    client 2: MULTI .. EXEC        >  one job  ->  the leader runs them in order  ->  one entry of the log
    client 3: EVALSHA ..          /

A batch leaves when all clients that are ready were served, so many clients that each wait for their reply
cost little more than one pipeline. A connection has at most one open batch for a partition, which keeps its
commands in order.

Clients that share a batch must not harm each other. A shared batch waits for no key, and if it fails as a
whole without having done anything, each client's commands go again by themselves, and then one by one.
"""

import logging

from resp_kv.commands.row cimport KEYS, ONE_KEY, QUICK, SCATTER, SCRIPT, TWO_DATABASES, Command
from resp_kv.node.traffic cimport Traffic
from resp_kv.routing.execute.job cimport batch_job
from resp_kv.routing.pipeline.pipeline cimport PendingReply

from cluster.quorum.failure import Cause, as_failure
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import elements_of

log = logging.getLogger(__name__)

# A batch takes other clients up to half of the first two limits, so that a pipeline is seldom cut in two.
cpdef enum:
    BATCH_COMMANDS_MAX = 128
    BATCH_SLOW_MAX = 32            # commands that are not QUICK
    BATCH_BYTES_MAX = 256 << 10
    SHARED_BYTES_MAX = 64 << 10


cdef class Batch:
    """Commands with the same database, protocol and levels. `pipelines` are those of their connections."""

    cdef object router, scope
    cdef list jobs, replies, pipelines
    cdef list outcomes                 # (reply, error) of the jobs that went one by one
    cdef object timeout                # the Failure of a script that had to be ended, or None
    cdef Py_ssize_t commands, slow, bytes
    cdef bint is_blind, is_private

    cdef bint has_room(self, Job job, int share, Py_ssize_t bytes_max) except -1:
        cdef Job first = self.jobs[0]
        return (self.commands * share < BATCH_COMMANDS_MAX and self.slow * share < BATCH_SLOW_MAX
                and self.bytes < bytes_max and job.db == first.db and job.resp == first.resp
                and (job.levels is first.levels or job.levels.same(first.levels)))

    cdef int add(self, Job job, PendingReply pending) except -1:
        self.jobs.append(job)
        self.replies.append(pending)
        if job.queued is None:
            return self.count(job.row, job.args)
        for row, args in job.queued:
            self.count(row, args)
        return 0

    cdef int count(self, Command row, list args) except -1:
        self.commands += 1
        self.slow += not row.traits & QUICK
        for word in args:
            self.bytes += len(<bytes>word)
        return 0

    cdef int launch(self) except -1:
        cdef Job first = self.jobs[0]
        if len(self.jobs) == 1:
            return send(self.router, first, self.ended)
        return send(self.router, batch_job(self.jobs, first.home if len(self.pipelines) == 1 else None),
                    self.ended)

    def ended(self, bytes reply, error):
        cdef PendingReply pending
        if len(self.jobs) > 1 and error is not None and may_concern_one(error := as_failure(error)):
            self.split(error)
        elif len(self.jobs) > 1 and error is None and reply.startswith(b"*"):
            self.answer(elements_of(reply))
        else:
            for pending in self.replies:
                pending.resolve(reply, error)

    cdef int answer(self, list elements) except -1:
        """Hand out the encoded replies of the commands. Those of a transaction are one array."""
        cdef Job job
        cdef Py_ssize_t at = 0, count, i
        if len(elements) != self.commands:
            self.ended(None, "ERR internal error: a node has answered other commands")
            return 0
        for i in range(len(self.jobs)):
            job = self.jobs[i]
            count = 1 if job.queued is None else len(job.queued)
            (<PendingReply>self.replies[i]).resolve(elements[at] if job.queued is None else
                                                    b"*%d\r\n" % count + b"".join(elements[at:at + count]))
            at += count
        return 0

    # -- after a failure that may concern only one of its commands ----------------------------

    def split(self, error):
        """Send the commands of each client by themselves, or those of a single client one by one."""
        cdef PendingReply pending
        cdef Batch part
        cdef dict parts = {pipeline: new_batch(self.router, self.scope) for pipeline in self.pipelines}
        cdef Py_ssize_t position = 0
        for job, pending in zip(self.jobs, self.replies):
            part = parts[pending.pipeline]
            part.pipelines = [pending.pipeline]
            part.add(job, pending)
            first, position = position, position + len(job.commands())
            if error.cause == Cause.SCRIPT_TIMEOUT and first <= error.position < position:
                part.timeout = error
        for part in parts.values():
            if part.timeout is None and len(parts) > 1:
                part.launch()
            else:
                part.outcomes = []
                part.send_next()

    def send_next(self):
        """A client's scripts do not run again after one had to be ended, since that stops their node."""
        cdef Job job = self.jobs[len(self.outcomes)]
        if self.timeout is not None and has_script(job):
            self.one_ended(None, self.timeout)
        else:
            send(self.router, job, self.one_ended)

    def one_ended(self, reply, error):
        self.outcomes.append((reply, error))
        if len(self.outcomes) < len(self.jobs):
            self.send_next()
            return
        for pending, outcome in zip(self.replies, self.outcomes):
            pending.resolve(*outcome)


cdef bint may_join(Job job) except -1:
    """Return whether a command may run in a batch."""
    cdef int route = job.row.route
    return (route == ONE_KEY or route == SCRIPT or route == SCATTER or route == TWO_DATABASES
            or (route == KEYS and not job.row.is_generator)) and not job.is_serial()


cdef bint enqueue(router, Pipeline pipeline, Job job, bint touches_others, bint silent) except -1:
    """Put a job into the batch that leaves next for its keys. Return False if it has to wait.

    Blind commands have batches of their own, because those go on without the leader. A batch is private if
    its leader has to know whose commands these are."""
    scope = pipeline.coordinator.roster.scope_of(job.stored[0])
    cdef bint is_blind = job.is_blind()
    cdef bint is_private = pipeline.traffic.observed or (
        (touches_others or job.queued is not None) and job.home.restricted)
    cdef Batch batch = pipeline.gathering.get(scope)
    cdef bint is_member = batch is not None
    cdef dict shared
    if is_member:
        if not batch.has_room(job, 1, BATCH_BYTES_MAX) or (
                len(batch.pipelines) > 1 and (is_private or batch.is_blind > is_blind)):
            return False
    else:
        shared = router.open_batches[is_blind]
        batch = None if is_private else shared.get(scope)
        if batch is None or batch.is_private or batch.is_blind != is_blind or not batch.has_room(
                job, 2, SHARED_BYTES_MAX):
            batch = new_batch(router, scope)
    cdef PendingReply pending = pipeline.join(batch, job.stored, touches_others, silent)
    if pending is None:
        return False
    if not batch.jobs:
        batch.is_blind, shared[scope] = is_blind, batch
        pipeline.traffic.departing.append(batch)
    if not is_member:
        batch.pipelines.append(pipeline)
        pipeline.gathering[scope] = batch
    batch.is_blind, batch.is_private = batch.is_blind and is_blind, batch.is_private or is_private
    batch.add(job, pending)
    return True


cdef int flush_batches(router) except -1:
    """Send all open batches to their leaders."""
    cdef Traffic traffic = router.node.traffic
    cdef list batches = traffic.departing
    cdef Batch batch
    cdef Pipeline pipeline
    traffic.departing, router.open_batches = [], ({}, {})
    for batch in batches:
        for pipeline in batch.pipelines:
            del pipeline.gathering[batch.scope]
    for batch in batches:
        batch.launch()
    return 0


cdef Batch new_batch(router, scope):
    cdef Batch batch = Batch.__new__(Batch)
    batch.router, batch.scope, batch.jobs, batch.replies, batch.pipelines = router, scope, [], [], []
    return batch


cdef bint may_concern_one(error) except -1:
    """Return whether nothing of a batch was done, for a reason that some of its commands may not share."""
    return error.definite and (error.cause == Cause.NOT_MERGEABLE or not error.is_transient)


cdef bint has_script(Job job) except -1:
    return any([row.route == SCRIPT for row, _ in job.commands()])


cdef int send(router, Job job, then) except -1:
    try:
        router.run(job, then)
    except CommandError as error:
        then(None, error.text)
    except Exception:
        log.exception("commands of a client could not be sent to their replicas")
        then(None, "ERR internal error, see the server's log")
    return 0
