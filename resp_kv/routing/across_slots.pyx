"""A command over several slots of a spread database: one part for each slot, and their replies as one.

A part of an MSET or MGET that has one key is a plain write or read, like a SET or GET of its client. Any
other part is a Job, so the keys of one slot change and are read together. All parts are Jobs while somebody
observes commands or keys, and at levels that order plain commands (route.pyx).

Parts start as others finish, so each has its whole time-out and only a few are in memory. After a failure no
more start, since each might wait for a time-out of its own.

In a pipeline that has met a conflict (pipeline/pipeline.pyx), the parts of a short command join the batches
of their keys instead, so that the next commands of those keys need not wait.
"""

cimport cython
from cluster.atomic.task cimport Levels
from cluster.bus.deadline cimport Waits
from cluster.bus.results cimport SUCCESS
from cluster.bus.waits cimport end_wait, swap_ending
from cluster.placement.keys cimport DATABASE_AT
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.reads cimport Read, lend, needs_job
from cluster.requests.request cimport Request, Sink
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport take_shown
from libc.stdint cimport uint64_t
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.access cimport OVERWRITES, READS_KEY
from resp_kv.routing.execute.job cimport Job, make_job
from resp_kv.routing.pipeline.batches cimport enqueue
from resp_kv.routing.pipeline.pipeline cimport PendingReply, Pipeline, slot_in
from resp_kv.routing.route cimport ORDERED, kind_of

from cluster.branches import reached
from cluster.quorum.failure import as_failure, partly_done
from cluster.quorum.levels import BadLevel
from resp_kv.commands.reply_limit import ReplyTooLarge
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import elements_of
from resp_kv.resp.held import HeldBytes
from resp_kv.routing.scatter import HELD_BYTES_MIN, doubt, failure_in

PARTS_MAX, PART_BYTES_MAX = 256, 1 << 20       # under way at a time
BATCHED_KEYS_MAX, BATCHED_BYTES_MAX = 64, 64 << 10     # of a command whose parts join batches
# The first answer OK, and the second with an element for each key. All others answer with a count.
SETTING, GETTING = ("mset", "json.mset"), ("mget", "json.mget")

cdef bytes OK = b"+OK\r\n"
cdef ReplyBuffer scratch = ReplyBuffer()


@cython.final
cdef class Part(Sink):
    """The keys of one slot, as their indexes among the command's keys. `reply` is that of its Job, or the
    element that a plain read has found."""

    cdef ScatteredCommand whole            # while it is under way
    cdef list indexes
    cdef Py_ssize_t size
    cdef bint is_plain
    cdef object reply

    cdef int done(self, Request request) except -1:
        cdef Row row
        if request.result != SUCCESS:
            return self.end(None, request.text)
        if type(request) is not Read:
            return self.end(OK, None)
        if needs_job(<Read>request):
            self.is_plain, job = False, self.whole.job_of(self)
            job.must_lock = (<Read>request).is_unsettled
            self.whole.router.run(job, (<object>self).end)
            return 0
        if not (<Read>request).found:
            return self.consulted(NULL, 0)
        lend(<Read>request, &row)
        return self.show(&row)

    cdef int show(self, const Row* row) except -1:
        """To MGET, a key of another type is absent."""
        cdef Unwrapped string
        if is_head(row) or not take_shown(row, self.whole.coordinator.clock.now_ms, &string):
            return self.consulted(NULL, 0)
        return self.consulted(string.value if string.value_bytes else <const char*>"", string.value_bytes)

    cdef int consulted(self, const char* value, Py_ssize_t size) except -1:
        self.whole.pipeline.count_read(self.whole.stored[0], value != NULL)
        scratch.resp3 = self.whole.job.resp == 3
        if value == NULL:
            scratch.null()
        else:
            scratch.bulk(value, size)
        return self.end(scratch.take(), None)

    cdef int not_consulted(self) except -1:
        cdef Levels levels = self.whole.job.levels
        try:
            return self.whole.coordinator.read(self.whole.stored[self.indexes[0]], levels.read,
                                               levels.read_timeout_ms, self, levels.flags)
        except BadLevel as error:          # its replicas have become others
            return self.end(None, f"ERR {error}")

    cpdef int end(self, bytes reply, error) except -1:
        cdef ScatteredCommand whole = self.whole
        self.whole = None
        return 0 if whole is None else whole.take(self, reply, error)


def may_join_batches(Job job, list stored):
    """Return whether the parts of a client's command shall run in batches."""
    cdef Pipeline pipeline = job.home.pipeline
    return (pipeline.batched_left != 0 and len(stored) <= BATCHED_KEYS_MAX and not job.is_serial()
            and not (job.must_lock or pipeline.traffic.observed or job.home.tracked)
            and sum(map(len, job.args)) <= BATCHED_BYTES_MAX and len(stored) < pipeline.window)


@cython.final
cdef class ScatteredCommand:
    """Runs a job whose keys are `stored`, and calls `then(reply to the whole, error)`. The error is the first
    of those that promise least. Replies beyond max-reply-bytes are not kept, and are an error."""

    cdef object router, then, error
    cdef Coordinator coordinator
    cdef Pipeline pipeline
    cdef Job job
    cdef list stored, parts, trailing_words
    cdef Py_ssize_t words_per_key
    cdef bint sets_values, gets_values, has_plain_parts, is_starting, has_succeeded_in_part
    cdef Py_ssize_t started, ended, running_bytes, reply_bytes, reply_bytes_max
    cdef Py_ssize_t parts_max, part_bytes_max
    cdef uint64_t steady_ms                # when the parts that start now began to
    cdef Waits waits

    def __init__(self, router, Job job, list stored, then):
        self.router, self.job, self.stored, self.then = router, job, stored, then
        self.pipeline = job.home.pipeline
        self.coordinator = self.pipeline.coordinator
        self.sets_values, self.gets_values = job.row.name in SETTING, job.row.name in GETTING
        self.words_per_key = job.row.key_step
        self.trailing_words = job.args[1 + self.words_per_key * len(stored):]
        self.reply_bytes_max = router.node.config.get("max-reply-bytes")
        self.parts_max, self.part_bytes_max = PARTS_MAX, PART_BYTES_MAX
        self.has_plain_parts = job.row.name in ("mset", "mget") and not (
            job.must_lock or self.pipeline.traffic.observed or job.home.tracked) and kind_of(
                self.coordinator.roster, (<bytes>stored[0])[DATABASE_AT],
                OVERWRITES if self.sets_values else READS_KEY, job.levels.read, job.levels.write,
                job.levels.flags) != ORDERED
        self.waits.noted_ms = self.coordinator.env.monotonic_ms
        self.divide()

    cdef int divide(self) except -1:
        """MGET asks once for a key that it names several times, unless each miss is an event."""
        cdef bint asks_once = self.gets_values and not (
            self.pipeline.traffic.observed and "m" in self.router.node.observers.events.chosen)
        cdef dict by_slot = {}
        cdef set asked = set()
        cdef Part part
        cdef bytes key
        for index, key in enumerate(self.stored):
            if asks_once:
                if key in asked:
                    continue
                asked.add(key)
            if (part := by_slot.get(slot_in(key))) is None:
                part = by_slot[slot_in(key)] = Part.__new__(Part)
                part.indexes = []
            part.indexes.append(index)
        self.parts = list(by_slot.values())
        return 0

    # -- starting its parts -------------------------------------------------------------------

    def start(self):
        """Time-outs count from the start of their turn, and dividing a long command has used that up."""
        if len(self.parts) > self.parts_max:
            self.coordinator.env.call_later(0, self.start_more)
        else:
            self.start_more()

    def join_batches(self, bint silent):
        """Start it in place of `start`, and reserve its reply, which becomes `then`. Return False if it has
        to wait, and nothing is done. If only some parts find room, the others start when all keys of the
        connection are free, and later commands wait for them."""
        cdef Pipeline pipeline = self.pipeline
        if pipeline.must_drain() or pipeline.replies.count + len(self.parts) >= pipeline.window:
            return False
        while self.started < len(self.parts) and self.enqueue_part(self.parts[self.started]):
            self.started += 1
        if not self.started:
            return False
        self.is_starting = self.started < len(self.parts)      # so the end of a part starts no other
        if self.is_starting:
            reached("only some parts of a command join batches")
            pipeline.when_keys_free = self.start_more
        pipeline.is_draining = False
        self.then = (<object>pipeline.reserve_ordered((), silent)).resolve
        pipeline.is_draining = self.is_starting
        return True

    cdef bint enqueue_part(self, Part part) except -1:
        cdef Job job = self.job_of(part)
        job.stored = [self.stored[index] for index in part.indexes]
        if not enqueue(self.pipeline, job, False, True):
            return False
        part.whole = self
        (<PendingReply>self.pipeline.replies.last).then = (<object>part).end
        return True

    def start_more(self):
        cdef Py_ssize_t last = self.started + self.parts_max
        self.is_starting, self.steady_ms = True, self.coordinator.env.steady_ms()
        try:
            while self.started < last and self.may_start():
                self.start_next()
        finally:
            self.is_starting = False
        if self.may_start():               # they end at once, and other clients have to be served
            self.coordinator.env.call_later(0, self.start_more)

    cdef bint may_start(self) except -1:
        return self.started < len(self.parts) and (
            self.started - self.ended < self.parts_max and self.running_bytes < self.part_bytes_max)

    cdef int start_next(self) except -1:
        cdef Part part = self.parts[self.started]
        cdef Py_ssize_t index
        self.started, part.whole = self.started + 1, self
        if self.error is not None and self.started > self.parts_max:
            return part.end(None, self.error)
        for index in part.indexes:
            part.size += len(<bytes>self.stored[index]) + (
                len(<bytes>self.job.args[self.words_per_key * (index + 1)]) if self.sets_values else 0)
        self.running_bytes += part.size
        part.is_plain = self.has_plain_parts and len(part.indexes) == 1
        try:
            if not part.is_plain:
                self.router.run(self.job_of(part), (<object>part).end)
            elif self.sets_values:
                self.write(part, part.indexes[0])
            else:
                self.read(part, self.stored[part.indexes[0]])
        except (CommandError, BadLevel) as error:
            part.end(None, error.text if isinstance(error, CommandError) else f"ERR {error}")
        return 0

    cdef Job job_of(self, Part part):
        cdef Py_ssize_t index, step = self.words_per_key
        cdef list args = self.job.args[:1]
        for index in part.indexes:
            args += self.job.args[1 + step * index:1 + step * (index + 1)]
        cdef Job whole = self.job
        cdef Job job = make_job(whole.row, args + self.trailing_words, whole.db, whole.resp, whole.home,
                                whole.levels)
        job.must_lock = whole.must_lock
        return job

    cdef int write(self, Part part, Py_ssize_t index) except -1:
        cdef Levels levels = self.job.levels
        return self.coordinator.write(self.stored[index], self.job.args[2 + 2 * index], 0, False,
                                      levels.write, levels.write_timeout_ms, levels.flags, part)

    cdef int read(self, Part part, bytes key) except -1:
        """Alone if a lease allows that, else from the node that has the lease, else from a quorum."""
        cdef Levels levels = self.job.levels
        cdef Row row
        cdef int answer = self.coordinator.reads.look(key, len(key), levels.read, self.steady_ms, &row)
        if answer != PENDING:
            self.coordinator.reads.begun += 1
            return part.show(&row) if answer == FOUND else part.consulted(NULL, 0)
        if not self.coordinator.reads.is_cold and self.coordinator.consulting.ask(
                key, levels.read, levels.read_timeout_ms, levels.flags, part):
            return 0
        return part.not_consulted()

    # -- their replies ------------------------------------------------------------------------

    cdef int take(self, Part part, bytes reply, error) except -1:
        self.ended, self.running_bytes = self.ended + 1, self.running_bytes - part.size
        end_wait(&self.waits, self.coordinator.env)
        if error is None and not part.is_plain:
            error = failure_in(reply)
        if error is None:
            self.has_succeeded_in_part = True
            self.reply_bytes += len(reply)
            if self.reply_bytes > self.reply_bytes_max:
                error = ReplyTooLarge(self.reply_bytes_max).text
            else:
                part.reply = HeldBytes(reply) if len(reply) > <Py_ssize_t>HELD_BYTES_MIN else reply
        if error is not None and (self.error is None or doubt(as_failure(error)) > doubt(self.error)):
            self.error = as_failure(error)
        if self.ended == len(self.parts):
            self.finish()
        elif not self.is_starting and self.may_start():
            self.start_more()
        return 0

    cdef int finish(self) except -1:
        reply, error = None, self.error
        if error is None:
            try:
                reply = self.joined()
            except ReplyTooLarge as refusal:
                error = refusal.text
        elif self.job.row.is_write and self.has_succeeded_in_part:
            error = partly_done(error, "keys of other slots were written")
        self.parts = []
        cdef Waits* outer = swap_ending(&self.waits)
        try:
            self.then(reply, error)
        finally:
            swap_ending(outer)
        return 0

    cdef bytes joined(self):
        """Return the reply to the command. Raises ReplyTooLarge."""
        cdef Part part
        cdef dict of_key = {}
        if self.sets_values:
            return OK
        if not self.gets_values:
            return b":%d\r\n" % sum([int(part.reply[1:-2]) for part in self.parts])
        for part in self.parts:
            reply, part.reply = bytes(part.reply), None
            if part.is_plain:
                of_key[self.stored[part.indexes[0]]] = reply
            else:
                of_key.update(zip([self.stored[index] for index in part.indexes], elements_of(reply),
                                  strict=True))
        cdef list elements = [of_key[key] for key in self.stored]
        if sum(map(len, elements)) > self.reply_bytes_max:
            raise ReplyTooLarge(self.reply_bytes_max)
        return b"".join([b"*%d\r\n" % len(elements), *elements])
