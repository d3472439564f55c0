"""What a client sends in a row goes to its replicas in one piece, and so does what several send at once.

    INCR a  HSET h f 1  MULTI .. EXEC  ->  a Batch for each slot, or whole database  ->  its coordinator

There they run one after the other, as in a transaction, and their writes leave as one bundle: a pipeline
costs a round between the nodes for BATCH_COMMANDS_MAX commands and not for each. Batches leave when all
clients that are ready were served (`depart`). Small ones of several clients go in one piece as well: many
clients that each wait for their reply cost little more than a pipeline.

Commands of one batch see each other in their order, whatever they touch. A script, and SORT with patterns,
may touch keys that they do not name: while one is under way nothing else of this client is, but what stands
in the same batch. In a database that is spread this holds for its slot only.
"""

import logging

from cluster.placement.keys cimport unit_of
from cluster.quorum.outcome import NOT_MERGEABLE, may_pass
from resp_kv.errors import CommandError
from resp_kv.messages.observers import SCRIPTS
from resp_kv.routing.execute.job import TOO_LONG, together
from resp_kv.routing.pipeline.pipeline cimport KeyReservation, PendingReply
from resp_kv.routing.execute.command_keys import SORTS
from resp_kv.routing.execute.command_keys cimport is_in_whole
from resp_kv.resp.encoding import elements_of

log = logging.getLogger("resp_kv.routing.pipeline.batches")

BATCH_COMMANDS_MAX, BATCH_SLOW_MAX, BATCH_BYTES_MAX = 64, 16, 256 << 10
SHARED_BYTES_MAX = 16 << 10          # of a batch that goes with others
QUICK = frozenset(("del", "mset", "setex", "psetex"))          # beside those that Redis calls fast
BY_THEMSELVES = SORTS | {"watch"}


cdef class Batch(KeyReservation):
    """Commands of one client that have not left yet, all of one `unit` (keys.unit_of)."""

    cdef Pipeline line
    cdef object run, unit
    cdef list jobs
    cdef Py_ssize_t commands, bytes, slow
    cdef list apart                    # [(reply, error), ...] where they have to go one by one
    cdef bint has_ended, is_endless

    def __init__(self, line, run, unit):
        self.line, self.run, self.unit = line, run, unit
        self.jobs, self.tickets, self.keys = [], [], {}

    cdef bint takes(self, Job job) except -1:
        """Whether there is room for one more."""
        cdef Job first = self.jobs[0]
        return (self.commands < BATCH_COMMANDS_MAX and self.bytes < BATCH_BYTES_MAX
                and self.slow < BATCH_SLOW_MAX and job.db == first.db and job.resp == first.resp
                and job.levels.same(first.levels))

    cdef int add(self, Job job, ticket) except -1:
        cdef Command row
        cdef list args
        self.jobs.append(job)
        self.tickets.append(ticket)
        for row, args in job.commands():
            self.commands += 1
            self.slow += "fast" not in row.flags and row.name not in QUICK
            for word in args:
                self.bytes += len(word)
        return 0

    cdef tuple way(self):
        """Equal for batches that may go in one piece; None: alone."""
        cdef Job job, first = self.jobs[0]
        if self.everything or self.slow or self.bytes > SHARED_BYTES_MAX:
            return None
        return (self.unit, first.db, first.resp, first.levels.read, first.levels.write, first.levels.flags,
                first.levels.read_timeout_ms, first.levels.write_timeout_ms,
                all([job.is_blind() for job in self.jobs]))

    cdef int launch(self) except -1:
        job = self.jobs[0] if len(self.jobs) == 1 else together(self.jobs, self.jobs[0].home)
        return send(self.run, job, self.end)

    def end(self, reply, error=None):
        """The encoded reply, or what went wrong with all of them."""
        if len(self.jobs) > 1 and concerns_one(reply, error):
            self.apart, self.is_endless = [], TOO_LONG in (error or reply.decode(errors="replace"))
            self.send_next()
        elif error is None and len(self.jobs) > 1 and reply.startswith(b"*"):
            self.answer(elements_of(reply))
        else:
            self.settle([(reply, error)] * len(self.tickets))

    def send_next(self):
        """By itself. No script goes again after one had to be ended: it would stop its node once more."""
        job = self.jobs[len(self.apart)]
        if self.is_endless and any([row.name in SCRIPTS for row, _ in job.commands()]):
            self.one_done(None, TOO_LONG)
        else:
            send(self.run, job, self.one_done)

    def one_done(self, reply, error=None):
        self.apart.append((reply, error))
        if len(self.apart) < len(self.jobs):
            self.send_next()
        else:
            self.settle(self.apart)

    cdef int answer(self, list elements) except -1:
        """The encoded reply of each command; those of a transaction are one."""
        cdef Job job
        cdef list outcomes = []
        cdef Py_ssize_t at = 0, count
        if len(elements) != self.commands:
            return self.settle([(None, "ERR internal error: a node has answered other commands")]
                               * len(self.tickets))
        for job in self.jobs:
            count = 1 if job.queued is None else len(job.queued)
            outcomes.append((elements[at] if job.queued is None else
                             b"*%d\r\n" % count + b"".join(elements[at:at + count]), None))
            at += count
        return self.settle(outcomes)

    cdef int settle(self, list outcomes) except -1:
        """(reply, error) of each command; one of them is None."""
        cdef Py_ssize_t i
        if self.has_ended:
            return 0
        self.has_ended = True
        self.line.let_go(self)
        for i in range(len(self.tickets)):
            reply, error = outcomes[i]
            (<PendingReply>self.tickets[i]).resolve(reply, error)
        return 0


cdef class MergedBatch:
    """Batches of several clients that go in one piece. Where that cannot be, nothing is done and each goes by
    itself: nobody waits for keys of others, or is refused for what they do."""

    cdef list batches

    def __init__(self, list batches):
        self.batches = batches

    def launch(self):
        cdef Batch batch = self.batches[0]
        if len(self.batches) == 1:
            batch.launch()
        else:
            job = together([job for batch in self.batches for job in batch.jobs], None)
            job.of_many = True
            send(batch.run, job, self.end)

    def end(self, reply, error=None):
        cdef Batch batch
        cdef list elements
        cdef Py_ssize_t at = 0
        if concerns_one(reply, error):
            for batch in self.batches:
                batch.launch()
            return
        if error is not None or not reply.startswith(b"*"):
            for batch in self.batches:
                batch.end(reply, error)
            return
        elements = elements_of(reply)
        for batch in self.batches:
            batch.answer(elements[at:at + batch.commands])
            at += batch.commands


cdef bint concerns_one(reply, error) except -1:
    """Whether nothing was done since one of the commands could not be: the others are to go without it.
    (What another node says of them all is a reply.)"""
    if error is None:
        if not reply.startswith(b"-"):
            return False
        error = reply.decode(errors="replace").rstrip()
        error = error[1:]
    return error.endswith(("nothing was done", "nothing was stored")) and (
        error == NOT_MERGEABLE or not may_pass(error))


cdef int send(run, job, then) except -1:
    try:
        run(job, then)
    except CommandError as error:
        then(None, error.text)
    except Exception:
        log.exception("commands of a client could not be sent to their replicas")
        then(None, "ERR internal error, see the server's log")
    return 0


def depart(list batches, bint apart):
    """Send them all to their coordinators; each client's `apart` if somebody wants to know who did what."""
    cdef Batch batch
    cdef dict ways = {}, shared = {}           # unit -> whether several batches are of it
    cdef list found
    cdef Py_ssize_t commands
    if len(batches) == 1 or apart:
        for batch in batches:
            batch.launch()
        return
    for batch in batches:
        shared[batch.unit] = batch.unit in shared
    for batch in batches:
        if shared[batch.unit]:
            ways.setdefault(batch.way(), []).append(batch)
        else:
            batch.launch()
    for way, some in ways.items():
        found, commands = [], 0
        for batch in some:
            if found and (way is None or commands + batch.commands > BATCH_COMMANDS_MAX):
                MergedBatch(found).launch()
                found, commands = [], 0
            found.append(batch)
            commands += batch.commands
        MergedBatch(found).launch()


cdef bint may_join(Job job) except -1:
    """Whether a command may run behind others of its client, in one piece with them."""
    row = job.row
    return not (row.blocks or row.is_generator or row.demand is not None or row.name in BY_THEMSELVES
                or row.name.startswith("kv.") or job.is_serial())


cdef bint touches_others(Command row, list args, list stored) except -1:
    """Whether it may touch keys that it does not name."""
    return row.name in SCRIPTS or (
        row.name in SORTS and is_in_whole(stored[0]) and any([b"*" in word for word in args[2:]]))


cdef bint gather(Pipeline line, Job job, run, bint everything, bint silent) except -1:
    """A place for the job among those of its line that leave next, in a new Batch for `run(job, then)` if
    there is none; False: it has to wait. `everything`: it may touch keys that it does not name."""
    cdef object unit = unit_of(job.stored[0])
    cdef Batch batch = line.gathering.get(unit)
    if batch is not None and not batch.takes(job):
        return False
    if batch is None:
        batch = Batch(line, run, unit)
    if everything and not is_in_whole(job.stored[0]):
        ticket = line.join_with_slot(batch, job.stored, silent)
    else:
        ticket = line.join(batch, job.stored, everything, silent)
    if ticket is None:
        return False
    batch.add(job, ticket)
    line.gathering[unit] = batch
    return True
