"""A job on its way: to the coordinator of its keys, through its execution there, and back as a reply.

    Errand        of a client of this node; it runs here, or is sent
    Commission    that another node has sent

A job is sent again only where it is certain that nothing of it was done: the frame has not left, or the other
node says that it has not begun.
"""

from functools import partial

from cluster.atomic.execution import MOVED_ON
from cluster.atomic.serial import Serial
from cluster.bus.results cimport DECLINED, MOVED, SUCCESS
from cluster.bus.roster cimport Roster
from cluster.bus.wire import REPLY_BYTES_MAX
from cluster.quorum.levels import LOCAL
from cluster.requests.request cimport Request
from cluster.storage.shared cimport Shared
from resp_kv.replication.job import NOBODY
from resp_kv.resp.encoding cimport encoded_reply, is_reply

JOB_BYTES_MAX = 60 << 20           # between nodes, whose frames have an end
JOB_TOO_LONG = (f"ERR on a cluster one command, or a transaction, has at most {JOB_BYTES_MAX >> 20} MB; "
                "nothing was done")
CHASED_MS_MIN = 2000               # however short the time-out is


cdef class Errand(Sink):
    """`then(encoded reply, error text)` is called once; one of the two is None."""

    def __init__(self, replicator, Job job, then):
        self.replicator, self.job, self.then = replicator, job, then
        self.node, self.coordinator = replicator.node, replicator.coordinator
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
            where = f" in data centre {self.plan.here}" if job.levels.write in LOCAL else ""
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
        cdef int member = roster.preferred(self.plan, job.levels.write), answering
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
                    self.job.levels.write not in LOCAL or self.plan.near >> at & 1):
                return self.hand_over()
        return False

    # -- at this node --------------------------------------------------------------------------

    cdef int run_here(self, locked, is_wanted=None) except -1:
        cdef Job job = self.job
        replicator = self.replicator
        keep = None if job.taker is NOBODY else partial(replicator.searches.escrow.keep, job)
        cdef Execution execution = (Serial if locked and job.is_serial() else Execution)(
            self.coordinator, replicator.locks, locked, self.run, job.levels, self.ended,
            (<Shared?>replicator.shared).pair_bytes_max, replicator.siblings_max, is_wanted, keep,
            job.gathers, job.reads(), not job.of_many)
        self.execution = execution
        execution.start()
        return 0

    def run(self, view):
        return self.job.run(self.node, view)

    def ended(self, reply, error):
        cdef Execution execution = self.execution
        self.execution = None
        if error is None:
            for send in self.job.messages:
                send()
            self.answer(encoded_reply(reply, self.job.resp == 3), None)
        else:
            self.failed(execution, error)

    cdef int failed(self, Execution execution, error) except -1:
        if execution.must_lock and not execution.keys:
            self.job.must_lock = True
            return self.start()
        return self.chase() if execution.moved else self.answer(None, error)


cdef class Commission(Errand):
    """Its reply goes back over `link`. Its `job` is set once that has been decoded."""

    def __init__(self, replicator, link, uint64_t request_id, uint64_t timeout_ms):
        self.replicator, self.node, self.coordinator = replicator, replicator.node, replicator.coordinator
        self.link, self.request_id = link, request_id
        self.due_ms = self.coordinator.env.steady_ms() + timeout_ms

    def is_wanted(self):
        """The node that asked gives up when the time is over, or when it loses this one."""
        return self.coordinator.env.steady_ms() <= self.due_ms and self.coordinator.env.stands(self.link)

    cpdef int answer(self, reply, error) except -1:
        if error is None and len(reply) > REPLY_BYTES_MAX:
            error = (f"ERR on a cluster the reply of one command, or of a transaction, has at most "
                     f"{REPLY_BYTES_MAX >> 20} MB; what it writes was done")
        return self.coordinator.executed(
            self.link, self.request_id, reply if error is None else error_line(error))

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


cdef bytes error_line(text):
    return b"-" + text.replace("\r", " ").replace("\n", " ").encode(errors="replace") + b"\r\n"
