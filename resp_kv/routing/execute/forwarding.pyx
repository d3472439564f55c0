"""A job on its way: to the coordinator of its keys, through its execution there, and back as a reply.

    RoutedJob        of a client of this node; it runs here, or is sent
    IncomingJob    that another node has sent

A job is sent again only where it is certain that nothing of it was done: the frame has not left, or the other
node says that it has not begun.
"""

from functools import partial

from cluster.atomic.execution cimport Levels
from cluster.bus.results cimport DECLINED, MOVED, SUCCESS
from cluster.bus.roster cimport Roster
from cluster.bus.wire import REPLY_BYTES_MAX
from cluster.commits.logs cimport CommitLogs
from cluster.quorum.levels import LOCAL
from cluster.quorum.outcome import MOVED_ON, NOT_MERGEABLE
from cluster.requests.remote cimport error_line
from cluster.requests.request cimport Request
from cluster.storage.shared cimport Shared
from resp_kv.routing.execute.job import NOBODY
from resp_kv.resp.encoding cimport encoded_reply, is_reply

JOB_BYTES_MAX = 60 << 20           # between nodes, whose frames have an end
JOB_TOO_LONG = (f"ERR on a cluster one command, or a transaction, has at most {JOB_BYTES_MAX >> 20} MB; "
                "nothing was done")
CHASED_MS_MIN = 2000               # however short the time-out is


cdef class RoutedJob(Sink):
    """`then(encoded reply, error text)` is called once; one of the two is None."""

    def __init__(self, router, Job job, then):
        self.router, self.job, self.then = router, job, then
        self.node, self.coordinator = router.node, router.coordinator
        self.began_ms = self.coordinator.env.monotonic_ms

    cdef int start(self) except -1:
        """Run it wherever that has to be. Its keys are of one unit."""
        cdef Job job = self.job
        job.prepare(self.node)
        if not job.needs_coordinator():
            return self.run_here(())
        self.plan, self.was_declined = self.coordinator.roster.plan_of(<bytes>job.stored[0]), False
        self.member = self.choose()
        if self.member < 0:
            where = f" in data centre {self.plan.here}" if job.level() in LOCAL else ""
            return self.answer(None, f"CLUSTERDOWN no replica of this key is alive{where}")
        if not self.hand_over():
            self.coordinator.set_alive(self.member, False)
            self.start()
        return 0

    cpdef int answer(self, reply, error) except -1:
        self.then(reply, error)
        return 0

    # -- where ---------------------------------------------------------------------------------

    cdef int choose(self) except -2:
        """The member that shall run it, -1 if no replica lives."""
        cdef Roster roster = self.coordinator.roster
        cdef Job job = self.job
        cdef int member = self.coordinator.remote.choose(self.plan, job.level()), answering
        if job.anywhere and self.plan.is_read_here and not job.is_serial():
            return roster.me
        if member >= 0 and job.is_blind() and roster.is_silent(member):
            answering = roster.next_answering(self.plan, job.levels.write)
            return answering if answering >= 0 else member
        return member

    cdef bint hand_over(self) except -1:
        """False: that member cannot be reached, and certainly has not got it."""
        cdef Job job = self.job
        if self.member == self.coordinator.roster.me:
            self.run_here(job.stored)
            return True
        cdef bytes body = job.encoded()
        if len(body) > JOB_BYTES_MAX:
            self.answer(None, JOB_TOO_LONG)
            return True
        return self.coordinator.execute(self.member, job.stored[0], body, job.levels.write,
                                        job.levels.write_timeout_ms, job.flags(), self, job.taker[1])

    cdef int done(self, Request request) except -1:
        if request.result == MOVED:
            return self.chase()
        if request.result == DECLINED and not self.was_declined and self.try_next():
            return 0
        return pass_on(request, self.then)

    cdef int chase(self) except -1:
        """Its key has moved. Each try has a time-out of its own, so together they need an end."""
        patience_ms = max(self.job.levels.write_timeout_ms, CHASED_MS_MIN)
        if self.coordinator.env.monotonic_ms - self.began_ms > patience_ms:
            return self.answer(None, MOVED_ON)
        return self.start()

    cdef bint try_next(self) except -1:
        """A coordinator that has just been started, or is cut off, may reach fewer nodes than others do
        and decline: nothing was done, so the next replica in line runs it, which is the same one for
        whoever asks."""
        cdef int at
        self.was_declined = True
        for at in range(self.plan.position(self.member) + 1, self.plan.readable):
            self.member = self.plan.members[at]
            if self.coordinator.roster.alive[self.member] and (
                    self.job.level() not in LOCAL or self.plan.near >> at & 1):
                return self.hand_over()
        return False

    # -- at this node --------------------------------------------------------------------------

    cdef int run_here(self, locked, is_wanted=None) except -1:
        cdef Job job = self.job
        router = self.router
        keep = None if job.taker is NOBODY else partial(router.blocked.pending_pops.record, job)
        cdef Leader leader = self.leader_of_job() if locked else None
        cdef Levels levels = job.levels
        if leader is not None and levels.read != leader.level and job.is_blind():     # it reads only to stamp
            levels = Levels(leader.level, levels.write, levels.read_timeout_ms, levels.write_timeout_ms,
                            levels.flags)
        cdef Execution execution = Execution(
            self.coordinator, router.locks, locked, self.run, levels, self.ended,
            (<Shared?>router.shared).pair_bytes_max, router.siblings_max, is_wanted, keep,
            job.gathers, job.reads(leader is not None), not job.of_many, leader)
        self.execution = execution
        execution.start()
        return 0

    cdef Leader leader_of_job(self):
        """Return the Leader of the commit log that the job goes through, or None. A blind write of one key
        needs no log, but it joins one that this node leads anyway, to stay in order with what is staged."""
        cdef Job job = self.job
        cdef CommitLogs logs = <CommitLogs>self.coordinator.logs
        cdef Plan plan = self.coordinator.roster.plan_of(<bytes>job.stored[0])
        cdef Leader leader = logs.leader_for(plan, job.level())
        if leader is None or self.is_unlogged or (job.anywhere and not job.is_serial()):
            return None
        if not logs.has_majority(plan, leader.level):
            return logs.leader_for(plan, job.level(), job.may_merge())
        return None if len(job.stored) == 1 and not leader.holds_lease() and job.is_blind() else leader

    def run(self, view):
        return self.job.run(self.node, view)

    def ended(self, reply, error):
        cdef Execution execution = self.execution
        self.execution = None
        if error is None:
            for send in self.job.messages:
                send()
            self.answer(encoded_reply(reply, self.job.resp == 3), None)
        elif execution.leader_member >= 0:
            self.redirect(execution.leader_member)
        elif execution.is_disk_full and not execution.leader.log.entries and not any(
                [row.is_write for row, _ in self.job.commands()]):
            self.is_unlogged = True
            self.run_here(self.job.stored)
        elif execution.not_begun and execution.leader is not None and self.fallbacks_would_serve():
            self.failed(execution, NOT_MERGEABLE)
        else:
            self.failed(execution, error)

    def fallbacks_would_serve(self):
        cdef Roster roster = self.coordinator.roster
        cdef Plan plan = roster.plan_of(<bytes>self.job.stored[0])
        level = self.job.level()
        return not self.coordinator.logs.has_majority(plan, level) and roster.can_meet(plan, level, True)

    cdef int redirect(self, int member) except -1:
        """Send it to a member that leads the commit log, or reaches the leader."""
        self.member = member
        return 0 if self.hand_over() else self.chase()

    cdef int failed(self, Execution execution, error) except -1:
        if execution.must_lock and not execution.keys:
            self.job.must_lock = True
            return self.start()
        return self.chase() if execution.moved else self.answer(None, error)


cdef class IncomingJob(RoutedJob):
    """Its reply goes back over `link`. Its `job` is set once that has been decoded."""

    def __init__(self, router, link, uint64_t request_id, dict header, bytes key, bytes body):
        self.router, self.node, self.coordinator = router, router.node, router.coordinator
        self.link, self.request_id = link, request_id
        self.header, self.key, self.body = header, key, body
        self.due_ms = self.coordinator.env.steady_ms() + <uint64_t>header["timeout_ms"]

    def is_wanted(self):
        """The node that asked gives up when the time is over, or when it loses this one."""
        return self.coordinator.env.steady_ms() <= self.due_ms and self.coordinator.env.stands(self.link)

    cpdef int answer(self, reply, error) except -1:
        if error is None and len(reply) > REPLY_BYTES_MAX:
            error = (f"ERR on a cluster the reply of one command, or of a transaction, has at most "
                     f"{REPLY_BYTES_MAX >> 20} MB; what it writes was done")
        return self.coordinator.executed(
            self.link, self.request_id, reply if error is None else error_line(error))

    cdef int redirect(self, int member) except -1:
        cdef uint64_t now_ms = self.coordinator.env.steady_ms()
        if now_ms < self.due_ms:           # otherwise its client has been told that the time is over
            header = self.header | {"timeout_ms": self.due_ms - now_ms}
            self.coordinator.remote.relay(member, self.link, self.request_id, header, self.key, self.body)
        return 0

    cdef int failed(self, Execution execution, error) except -1:
        if execution.moved:
            return self.coordinator.executed(self.link, self.request_id, error_line(MOVED_ON), True, True)
        return self.coordinator.executed(
            self.link, self.request_id, error_line(error), not execution.not_begun)


cdef class ReplySink(Sink):
    """Another node's reply (None: to a sweep) for whoever has asked: `then(bytes, error text)`."""

    cdef object then

    def __init__(self, then):
        self.then = then

    cdef int done(self, Request request) except -1:
        return pass_on(request, self.then)


cdef int pass_on(Request request, then) except -1:
    if request.result == MOVED:
        then(None, MOVED_ON)
    elif request.result != SUCCESS and request.result != DECLINED:
        then(None, request.text)
    elif request.value is not None and not is_reply(request.value):
        then(None, "ERR internal error: the coordinator of this key answered what is no reply")
    else:
        then(request.value, None)
    return 0
