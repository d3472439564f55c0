"""One run of a recorded job at its client's node.

It runs as any job does, but its commands with keys go to a Tape. What it would tell anybody is kept until it
is known to count: its reply, its statistics, what MONITOR and tracking need, and the lines that it logs.

A run that has been given a doubtful reply may do anything. So it is *stopped* when it has made too many
guesses, or has gone on for long, and the next one gets further with the replies of a trial.
"""

cimport cython
from cluster.atomic.view cimport View
from cluster.storage.shared cimport Lookups, Shared
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint64_t
from resp_kv.commands.messages.report cimport joined
from resp_kv.commands.row cimport MIGRATE, ONE_KEY, SCAN, SCRIPT, Command
from resp_kv.node.running cimport Running
from resp_kv.node.traffic cimport Traffic
from resp_kv.resp.encoding cimport encoded_reply
from resp_kv.routing.execute.context cimport CommandContext, RunConditions
from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.recording.scratch cimport Scratch
from resp_kv.routing.recording.tape cimport Tape

from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys import slot_of
from cluster.quorum.failure import as_failure
from resp_kv.commands.routes import PUBLISHING
from resp_kv.commands.scripts.named_keys import finds_keys_beyond
from resp_kv.errors import CommandError, ScriptKilled
from resp_kv.messages.reports import SELECTED
from resp_kv.resp.values import Encoded
from resp_kv.routing.recording.limits import check_size, limits_of
from resp_kv.routing.recording.pieces import run_in_pieces

cdef enum:
    FIRST_GUESSES_MAX = 1000           # of a job's scripts; four times as many after each stop
    SCAN_BYTES = 256                   # that a scan counts for
    LOOKS_MAX = 50                     # at the clock, each a millisecond or more after the last


@cython.final
cdef class RecordedJob(Job):
    """The commands of a client's job. A run gives it a reply, which follows a `prefix`, unless that run
    `was_stopped`: perhaps by a `failure`, or because a script `was_killed`."""

    context_class = RecordingContext

    cdef Tape tape
    cdef object scans, value
    cdef bytes prefix
    cdef list deferred
    cdef list calls                        # (row, words) of those with keys in its last run
    cdef Py_ssize_t guesses_max, guesses_before, looks, calls_at_look
    cdef Py_ssize_t keys_max, bytes_max
    cdef bint is_checked
    cdef readonly bint was_stopped, was_killed
    cdef readonly object failure
    cdef public uint64_t took_ms           # its last group

    def __init__(self, Job job, bytes prefix):
        commands = job.commands()
        row, args = (None, None) if job.is_transaction or job.queued is not None else commands[0]
        self.begin(row, args, job.db, job.resp, job.home, job.levels)
        self.queued, self.is_transaction = commands if row is None else None, row is None
        self.instant, self.guesses_max = RunConditions.__new__(RunConditions), FIRST_GUESSES_MAX
        self.instant.node, self.watched, self.prefix = job.home.node, job.watched, prefix
        self.keys_max, self.bytes_max = limits_of(job.home.node.config)

    def use_time(self, wall_ns):
        """Set what TIME shows."""
        self.instant.time_ns = wall_ns

    cdef int record(self, Tape tape, scans, View blank, bint is_checked) except -1:
        self.tape, self.scans, self.is_checked = tape, scans, is_checked
        self.deferred, self.calls, self.guesses_before, self.looks = [], [], tape.guesses, 0
        self.was_stopped, self.was_killed, self.failure = True, False, None
        self.instant.recorder = self
        try:
            self.value, self.was_stopped = self.run(self.instant.node, blank), False
        except NeedsDisk:
            pass
        except StoreError as error:
            self.failure = as_failure(error.text)
        finally:
            self.tape = self.scans = self.instant.recorder = None
        return 0

    cpdef object run_for(self, CommandContext context, view):
        """The watched keys are compared by the leaders."""
        watched, self.watched, self.wakeups = self.watched, {}, None
        try:
            return Job.run_for(self, context, view)
        except ScriptKilled as killed:     # its calls are on the tape, so all jobs run again without it
            self.instant.note_kill(killed.text)
            self.was_killed = True
            raise NeedsDisk from None
        finally:
            self.watched = watched

    def outcome(self):
        """The last run counts. Return its encoded reply, with its report."""
        for effect in self.deferred:
            effect()
        return joined(self.report.committed(-1, False),
                      self.prefix + encoded_reply(self.value, self.resp == 3))

    def has_left(self, slots):
        """Return whether its last run has used keys outside these slots."""
        return any([finds_keys_beyond(slots, row, args)
                    or not slots.issuperset(map(slot_of, row.keys_of(args)))
                    for row, args in self.calls or ()])

    # -- its calls ----------------------------------------------------------------------------

    cdef bytes call(self, client, int db, int resp, Command row, list args):
        """Return the encoded reply of a command, or None if that runs at this node. Raises its error, and
        StoreError for what undoes the job."""
        cdef Tape tape = self.tape
        cdef bytes reply = None
        if tape.size > self.bytes_max or len(tape.tracks) > self.keys_max:
            check_size(tape.router.node.config, tape.size, len(tape.tracks))
        if row.route == ONE_KEY:
            reply = tape.call(client, db, args[1], args, resp, None, row)
        elif row.route == SCAN:
            reply = self.scans.call(tape, client, row, args)
            tape.size += SCAN_BYTES
        elif row.name in PUBLISHING:
            tape.publish(row, args)
        elif row.route != MIGRATE and row.keys_of(args):
            reply = run_in_pieces(tape, client, row, args)
        if reply is not None:
            self.calls.append((row, args))
        if reply is not None and reply.startswith(b"-"):
            raise CommandError(reply[1:-2].decode(errors="surrogateescape"))
        return reply

    def call_of_script(self, client, Command row, list args):
        """`call` for a script's client. Raises NeedsDisk to stop the run."""
        if self.tape.guesses - self.guesses_before >= self.guesses_max:
            self.guesses_max *= 4
            raise NeedsDisk
        cdef bytes reply = b""
        try:
            reply = self.call(client, client.db, client.resp, row, args)
        finally:
            if reply is not None and (<Traffic>self.instant.node.traffic).observed:
                self.observe(client, row, args)
        return reply

    cdef int observe(self, client, Command row, list args) except -1:
        """Tell MONITOR and tracking of a script's call. Its client's node could not foresee other keys."""
        observers = self.report.observers
        observers.note_ended(client, row, args)
        if self.home.tracked and "readonly" in row.flags and client.db == self.db:
            named = {key for one, words in self.commands() for key in one.keys_of(words)}
            if others := [key for key in row.keys_of(args) if key not in named]:
                self.report.add(SELECTED, [b"%d" % client.keyspace.database, *others])
        return 0

    def defer(self, effect):
        """Have `effect()` called if this run counts."""
        self.deferred.append(effect)

    def is_overdue(self):
        """Its script looks at the clock. Return whether it has run for long on doubtful replies. Time that
        goes into calls does not count, since their number has limits of its own."""
        cdef bint is_doubtful = len(self.calls) != 0 and (self.tape.guesses != 0 or not self.is_checked)
        self.looks += is_doubtful and len(self.calls) == self.calls_at_look
        self.calls_at_look = len(self.calls)
        return self.looks > LOOKS_MAX


cdef class RecordingContext(CommandContext):
    cdef object run(self, Command row, list args):
        cdef bytes reply = None if row.route == SCRIPT else (<RecordedJob>self.instant.recorder).call(
            self, self.db, self.resp, row, args)
        return CommandContext.run(self, row, args) if reply is None else Encoded(reply)


def record(Tape tape, list jobs, scans, bint is_checked):
    """Run RecordedJobs in their order, at the tape's time. The trials are `checked` if all of them are known
    to have been true at one instant."""
    node = tape.router.node
    cdef Running running = node
    cdef Clock clock = tape.scratch.coordinator.clock
    cdef Shared shared = tape.router.shared
    cdef Lookups lookups = shared.lookups, cache_lookups = shared.cache_lookups
    cdef uint64_t clock_ms = clock.now_ms
    cdef View blank
    cdef RecordedJob job
    node_ms, was_running = node.now_ms, running.is_running_job
    clock.now_ms, node.now_ms, running.is_running_job = tape.time_ms, tape.time_ms, True
    try:
        blank = Scratch(tape.router)
        for job in jobs:
            job.record(tape, scans, blank, is_checked)
            tape.position += 1
    finally:
        clock.now_ms, node.now_ms, running.is_running_job = clock_ms, node_ms, was_running
        shared.lookups, shared.cache_lookups = lookups, cache_lookups
