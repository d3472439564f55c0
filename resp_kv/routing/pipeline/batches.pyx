"""The commands of one turn go to their leaders in batches.

    client 1: INCR a  HSET h f 1  \\
    client 2: MULTI .. EXEC        >  one job  ->  the leader runs them in order  ->  one entry in each log
    client 3: EVALSHA ..          /

A batch leaves when all clients that are ready were served, so many clients that each wait for their reply
cost little more than one pipeline. It holds the commands as bytes (execute/batch_job.pyx). Its *scope* is a
whole database, or all partitions that have the same replicas and the same leader, or else one partition
(Roster.wide_scope_of).

A connection's commands keep their order, because it has one batch in flight in a whole database, and one for
each key in a spread database. Its consecutive commands in a whole database share a PendingReply.

Clients that share a batch must not harm each other, and neither must partitions. A shared batch waits for no
key. If it fails as a whole without having done anything, its commands go again: by partition, then by client,
then one by one. Those get their replies together, so they share one Deadline once they have met a fault.
Commands beside a script that may leave its slot are not divided by partition, since they keep their order.
"""

import logging
from collections import deque

cimport cython
from cluster.atomic.task cimport Levels
from cluster.bus.deadline cimport Deadline, Waits, new_deadline
from cluster.bus.roster cimport Roster
from cluster.placement.keys cimport DATABASE_AT
from libc.stdint cimport uint64_t
from libc.string cimport memchr, memcmp
from resp_kv.commands.row cimport (
    BLOCKING, BY_SHA, KEYS, ONE_KEY, QUICK, SCATTER, SCRIPT, SORT, TWO_DATABASES, VERSIONED)
from resp_kv.commands.scripts.cache cimport Pins, new_pins
from resp_kv.node.slow_calls cimport SlowCalls
from resp_kv.resp.encoding cimport behind_reply, write_command
from resp_kv.resp.parser cimport Parser
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.execute.batch_job cimport BatchJob, make_batch_job
from resp_kv.routing.execute.command_keys cimport is_in_whole, known_row
from resp_kv.routing.execute.job cimport may_have_effects
from resp_kv.routing.pipeline.pipeline cimport ANY_KEY, OWN_KEYS, OWN_SLOT, Extent, PendingReply, first_of
from resp_kv.routing.pipeline.reply_queue cimport Reply
from resp_kv.routing.pipeline.slow_replies cimport (
    all_waits, charge_log_write, felt_usec, keep_quick, may_be_held_up, own_usec, was_slow)
from resp_kv.routing.recording.reach cimport STAYS
from resp_kv.routing.route cimport PLAIN_WRITE, kind_of_job

from cluster.branches import reached
from cluster.quorum.failure import Cause, as_failure, refusal, with_remark
from cluster.quorum.outcome import of_level
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import decoded_commands, elements_of
from resp_kv.routing.execute.batch_job import WRITES_TOO_MUCH
from resp_kv.routing.pipeline.failures import commands_in, count_failures

log = logging.getLogger(__name__)
NOT_TRIED = refusal("TIMEOUT earlier commands of this connection have waited too long for their replicas")
cdef bytes UNREAD_REPLY = b"$-1\r\n"                  # for a connection that discards its replies
cdef bytes ARRAY_OF_ONE = b"*1\r\n"
cdef bytes MULTI_LINE = b"*2\r\n$5\r\nmulti\r\n"       # how the first line of a transaction begins

# A batch takes other clients up to half of the first two limits, so that a pipeline is seldom cut in two.
cpdef enum:
    BATCH_COMMANDS_MAX = 1024
    BATCH_SLOW_MAX = 256           # commands that are not QUICK
    BATCH_BYTES_MAX = 256 << 10
    SHARED_BYTES_MAX = 64 << 10

# One client's scripts end a batch once they have reached both. It then works on their replies, as a worker of
# a job queue does, while the leader runs the next ones.
cdef enum:
    OWN_SCRIPTS_MAX = 20
    OWN_SCRIPT_BYTES_MAX = 8 << 10

cdef enum:
    UNSENT_LOOK_MS = 10
    PARTS_AT_ONCE = 4              # of a batch that was too large, since each may need megabytes
cdef Py_ssize_t unsent_bytes_max = 32 << 20        # of a client whose remaining commands are sent

cdef enum:                         # PendingReply.traits
    IS_BLIND = 1
    IS_TRANSACTION = 2
    HAS_SCRIPT = 4
    TOUCHES_OTHERS = 8             # keys that it does not name
    IS_PRIVATE = 16                # its leader has to know whose command it is
    IS_NARROW = 32                 # it may read outside its partition, or do more than to change keys
    IS_SILENT = 64
    HAS_EFFECTS = 128
    IS_WRAPPED = 256               # it travels as a transaction, since it has no key
    MAY_ROAM = 512                 # it has a script that may leave its slot, and so may use any key


cdef class Batches:
    """The batches of a node that have not left yet. They stand in `traffic.departing`."""

    def __init__(self, router, Traffic traffic):
        self.router, self.traffic, self.shared = router, traffic, ({}, {})
        self.reaches = router.recorder.reaches

    cdef int flush(self) except -1:
        """Send them all to their leaders."""
        cdef list batches = self.traffic.departing
        cdef Batch batch
        cdef Pipeline pipeline
        self.traffic.departing, self.shared = [], ({}, {})
        for batch in batches:
            batch.has_left = True
            for pipeline in batch.clients:
                del pipeline.gathering[batch.scope]
        for batch in batches:
            if not (batch.may_need_one_partition() and batch.spans_partitions()):
                batch.launch()
            elif batch.traits & MAY_ROAM:
                batch.divide_by_client(None)
            else:
                batch.divide_by_partition(None)
        return 0


@cython.final
cdef class Batch:
    """Commands with the same database, protocol and levels. Each of the `replies` stands for one
    transaction, or for consecutive commands of one client."""

    cdef object router, scope
    cdef Roster roster
    cdef Levels levels
    cdef Deadline deadline             # once it has left
    cdef Deadline earlier              # that of the batch which it was a part of, or None
    cdef int db, resp
    cdef ReplyBuffer text              # while commands are added
    cdef bytes final_text              # from then on
    cdef list replies
    cdef dict clients                  # Pipeline -> its client, which it forgets when the connection ends
    cdef list script_texts             # of its EVALs, or None
    cdef Pins pins                     # of its EVALSHAs, or None
    cdef list singles, outcomes        # the Batches that go one by one, and (reply, error) of those that went
    cdef object later_parts            # the deque of Batches of which the next leaves after this one, or None
    cdef Py_ssize_t commands, slow
    cdef bint has_left
    cdef bint is_apart                 # commands of its clients in other partitions have gone their own way
    cdef int traits                    # IS_BLIND if all commands have it, the others if any has

    cdef bint has_room(self, int db, int resp, Levels levels, int share, Py_ssize_t bytes_max) except -1:
        if self.traits & HAS_SCRIPT and self.slow >= OWN_SCRIPTS_MAX and (
                self.text.size >= OWN_SCRIPT_BYTES_MAX and len(self.clients) == 1 and not self.is_far()):
            return False
        return (self.commands * share < BATCH_COMMANDS_MAX and self.slow * share < BATCH_SLOW_MAX
                and self.text.size < bytes_max and db == self.db and resp == self.resp
                and (levels is self.levels or levels.same(self.levels)))

    cdef bint may_need_one_partition(self) except -1:
        return self.traits & (IS_NARROW | IS_PRIVATE) or (self.traits & IS_BLIND and self.scope < 0)

    cdef bint is_far(self) except -1:
        """Return whether its commit may wait for a distant replica, so that round trips count most."""
        plan = self.roster.plan_of(first_of((<PendingReply>self.replies[0]).keys))
        return self.roster.distance_of(plan, plan.everywhere) != 0

    cdef int add(self, PendingReply pending, Py_ssize_t start, int commands) except -1:
        """Take in the commands that stand in `text` from `start` on. A transaction counts as one."""
        if not self.replies or self.replies[-1] is not pending:
            self.replies.append(pending)
            pending.text_bytes = pending.commands = 0
        pending.text_bytes += self.text.size - start
        pending.commands += commands
        self.commands += commands
        self.traits = (self.traits | pending.traits & ~IS_BLIND) & (pending.traits | ~IS_BLIND)
        return 0

    cdef bytes whole_text(self):
        """No command may be added afterwards."""
        if self.final_text is None:
            self.final_text, self.text = self.text.start[:self.text.size], None
        return self.final_text

    cdef int note_script(self, const char* text, Py_ssize_t size) except -1:
        if self.script_texts is None:
            self.script_texts = []
        cdef bytes last = self.script_texts[-1] if self.script_texts else None
        if last is None or len(last) != size or memcmp(<char*>last, text, size):
            self.script_texts.append(text[:size])
        return 0

    cdef int pin_script(self, const char* sha, Py_ssize_t size) except -1:
        if self.pins is None:
            self.pins = new_pins(self.router.script_cache)
        return self.pins.add(sha, size)

    cdef int launch(self, then=None) except -1:
        """Send it as one job."""
        cdef PendingReply first = self.replies[0]
        cdef BatchJob job = make_batch_job(
            self.whole_text(), first_of(first.keys), self.db, self.resp,
            self.clients[first.pipeline] if len(self.clients) == 1 else None, self.levels)
        job.script_texts, job.count, job.writes = self.script_texts, self.commands, self.traits & HAS_EFFECTS
        job.is_transaction, job.of_many = self.traits & IS_TRANSACTION, len(self.clients) > 1
        job.is_all_blind = self.traits & IS_BLIND
        if self.traits & HAS_SCRIPT and not self.is_whole():
            recorder = self.router.recorder
            job.may_leave_slot = recorder.is_available if job.of_many else recorder.serves(job)
        if self.deadline is None:
            self.deadline = new_deadline(self.roster, self.levels.write_timeout_ms,
                                         self.levels.read_timeout_ms)
        if self.earlier is not None:
            self.deadline.waits.longest = self.earlier.waits.longest
        job.batch, job.deadline = self, self.deadline
        then = then or self.ended
        try:
            self.router.run(job, then)
        except CommandError as error:
            then(None, error.text)
        except Exception:
            log.exception("commands of a client could not be sent to their replicas")
            self.router.node.others.note_fault()
            then(None, "ERR internal error, see the server's log")
        return 0

    def claim_connection(self):
        """A script has tried to leave its slot. Return whether it is the batch's only command, and no other
        of its connection can pass it or be passed."""
        cdef PendingReply pending = self.replies[0]
        cdef Pipeline pipeline = pending.pipeline
        return self.commands == 1 and (
            (pending.traits & MAY_ROAM and not self.is_apart) or pipeline.claim_all(pending))

    def has_watching_client(self):
        return any([client is not None and client.watched for client in self.clients.values()])

    def senders(self):
        """See Job.senders."""
        cdef PendingReply pending
        commands = commands_in(self.whole_text())
        return [(self.clients[pending.pipeline], next(commands))
                for pending in self.replies for _ in range(pending.commands)]

    def commands_at(self, positions):
        """See Job.commands_at. The other commands are skipped without being decoded."""
        cdef PendingReply pending
        cdef bytes text = self.whole_text()
        cdef const char* at = text
        cdef const char* end
        cdef const char* line
        cdef Py_ssize_t position = 0
        cdef dict found = {}
        for pending in self.replies:
            end = at + pending.text_bytes
            while at < end:
                line, at = at, behind_reply(at, end)
                if at - line > len(MULTI_LINE) and not memcmp(line, <char*>MULTI_LINE, len(MULTI_LINE)):
                    continue
                if position in positions:
                    (command,) = next(commands_in(line[:at - line]))
                    found[position] = self.clients[pending.pipeline], *command
                position += 1
        return found

    def ended(self, bytes reply, error):
        cdef PendingReply pending
        cdef Py_ssize_t text_at = 0
        self.pass_turn()
        if error is None and reply.startswith(b"*"):
            return self.answer(reply)
        if error is None:                  # one error reply for all
            error = reply[1:-2].decode("utf-8", "surrogateescape")
        if not self.retry(as_failure(error)):
            error = self.with_both_levels(as_failure(error))
            for pending in self.replies:
                self.note_if_slow(pending, text_at)
                text_at += pending.text_bytes
                pending.resolve(None, error)

    cdef inline int note_if_slow(self, PendingReply pending, Py_ssize_t text_at) except -1:
        return 0 if pending.done_with else time_batched(self, pending, text_at, &self.deadline.waits)

    cdef object with_both_levels(self, error):
        """A batch fails for one level, but some of its commands may need only the other one."""
        if self.commands == 1 or error.code != "NOQUORUM":
            return error
        for level, writing in (self.levels.read, False), (self.levels.write, True):
            if of_level(level, writing, []) not in error and not self.can_meet(level, writing):
                error = with_remark(error, f"{of_level(level, writing, [])} cannot be met either")
        return error

    cdef int answer(self, bytes reply) except -1:
        """Hand out the elements of the job's reply. If there are too few, the batch has ended early. One more
        names the partitions whose commands were not done."""
        cdef const char* end = <const char*>reply + len(reply)
        cdef const char* at = <const char*>memchr(<const char*>reply, c"\n", len(reply)) + 1
        cdef Py_ssize_t left = int(reply[1:at - <const char*>reply - 2]), text_at = 0, number
        cdef set undone = partitions_in(elements_of(reply)[-1]) if left == self.commands + 1 else None
        cdef PendingReply pending
        if not (undone or left == self.commands or (0 < left < self.commands and self.is_whole())):
            self.ended(None, "ERR internal error: a node has answered other commands")
            return 0
        for number, pending in enumerate(self.replies):
            if left < pending.commands:
                return self.end_early(number, text_at, at, end, left)
            at = self.hand_out(pending, text_at, at, end, undone)
            left, text_at = left - pending.commands, text_at + pending.text_bytes
        return 0 if undone is None else self.divide_by_partition(undone)

    cdef const char* hand_out(self, PendingReply pending, Py_ssize_t text_at, const char* at,
                              const char* end, set undone) except NULL:
        """Give a PendingReply its elements, which begin at `at`, and return the place behind them."""
        cdef const char* start = at
        cdef bint has_error = False
        cdef int _i
        for _i in range(pending.commands):
            has_error |= at[0] == c"-"
            at = behind_reply(at, end)
        if undone is not None and self.partition_of(pending) in undone:
            return at
        cdef bytes replies = start[:at - start]
        if has_error or (pending.traits & IS_TRANSACTION and has_failed_element(start, at)):
            count_failures(self.router.node, self.whole_text()[text_at:text_at + pending.text_bytes],
                           replies)
        self.note_if_slow(pending, text_at)
        pending.resolve(replies.removeprefix(ARRAY_OF_ONE) if pending.traits & IS_WRAPPED else replies)
        return at

    cdef int end_early(self, Py_ssize_t first, Py_ssize_t text_at, const char* at, const char* end,
                       Py_ssize_t answered) except -1:
        """Hand out the last elements, which begin the PendingReply with the number `first`. The remaining
        commands go again, by client."""
        cdef PendingReply pending = self.replies[first], begun
        if answered:
            begun = pending.pipeline.split(pending, answered, bytes_of(self.whole_text(), text_at, answered))
            self.hand_out(begun, text_at, at, end, None)
            text_at += begun.text_bytes
        self.replies = self.replies[first:]
        return self.launch_by_turns(self.divided([pending.pipeline for pending in self.replies], text_at))

    cdef int launch_by_turns(self, dict parts) except -1:
        waiting = deque(parts.values())
        for _ in range(PARTS_AT_ONCE):
            self.later_parts = waiting
            self.pass_turn()
        return 0

    cdef int pass_turn(self) except -1:
        cdef Batch part
        if self.later_parts:
            part = self.later_parts.popleft()
            part.later_parts = self.later_parts
            # Reads may end without any wait. The replies so far show whether a client that has left reads.
            self.roster.env.call_later(UNSENT_LOOK_MS if part.first_client().left_ms else 0,
                                       part.launch_when_read)
        self.later_parts = None
        return 0

    def launch_when_read(self):
        """A client that does not read its replies gets no more of them."""
        cdef Pipeline pipeline = (<PendingReply>self.replies[0]).pipeline
        client = self.first_client()
        if client.is_reset and client.is_long_gone(self.roster.env.monotonic_ms):
            self.drop()
        elif pipeline.closed or has_room_for_replies(pipeline):
            self.launch()
        else:
            for pending in self.replies:
                (<PendingReply>pending).end_turn()
            self.pass_turn()
            self.roster.env.call_later(UNSENT_LOOK_MS, self.launch_when_read)

    cdef int drop(self) except -1:
        """End the commands of a client that left too long ago (dispatch/departure.pxd), and count them."""
        cdef PendingReply pending
        self.router.node.stats.dropped_commands += sum(map(len, commands_in(self.whole_text())))
        self.pass_turn()
        for pending in self.replies:
            pending.resolve(UNREAD_REPLY)
        return 0

    cdef object first_client(self):
        return self.clients[(<PendingReply>self.replies[0]).pipeline]

    cdef bint is_whole(self) except -1:
        return is_in_whole(first_of((<PendingReply>self.replies[0]).keys))

    # -- after a failure that may concern only some of its commands ---------------------------

    cdef bint retry(self, error) except -1:
        """Send its commands again in smaller batches if that is safe and may help, or return False."""
        if not error.definite or self.commands == 1:
            return False
        if self.spans_partitions():
            if not self.traits & MAY_ROAM:
                self.divide_by_partition(None)
                return True
        elif error.is_transient and error.cause not in (Cause.NOT_MERGEABLE, Cause.ONE_COMMAND) and (
                not self.meets_one_level()):
            return False
        self.divide_by_client(error)
        return True

    cdef int divide_by_client(self, error) except -1:
        """Send the commands of each client by themselves, or one by one if they are all of one client.
        `error` is that of the batch, or None if it has not been sent."""
        cdef PendingReply pending
        cdef Batch part
        parts = self.divided([pending.pipeline for pending in self.replies])
        if len(parts) > 1 and error == WRITES_TOO_MUCH:
            return self.launch_by_turns(parts)
        for part in parts.values():
            if len(parts) > 1 and (error is not None or not part.spans_partitions()):
                self.launch_part(part)
                continue
            part.separate()
            part.singles, part.outcomes = list(part.divided(list(range(len(part.replies)))).values()), []
            part.deadline = self.deadline if error is not None and error.is_transient else None
            part.send_next()
        return 0

    cdef bint meets_one_level(self) except -1:
        """Return whether the replicas that live are enough for either its reads or its writes, as at ALL."""
        return self.can_meet(self.levels.read, False) != self.can_meet(self.levels.write, True)

    def can_meet(self, int level, bint writing):
        key = first_of((<PendingReply>self.replies[0]).keys)
        return self.roster.can_meet(self.roster.plan_for(key), level, writing, key[DATABASE_AT],
                                    self.levels.flags)

    cdef int separate(self) except -1:
        """Give each command a PendingReply of its own."""
        cdef list replies = []
        cdef PendingReply pending
        cdef Py_ssize_t at = 0
        for pending in self.replies:
            while pending.commands > 1:
                replies.append(pending.pipeline.split(pending, 1, bytes_of(self.whole_text(), at, 1)))
                at += (<PendingReply>replies[-1]).text_bytes
            replies.append(pending)
            at += pending.text_bytes
        self.replies = replies
        return 0

    cdef int partition_of(self, PendingReply pending) except -1:
        return self.roster.plan_of(first_of(pending.keys)).partition

    cdef bint spans_partitions(self) except -1:
        return len({self.partition_of(pending) for pending in self.replies}) > 1

    cdef int divide_by_partition(self, set wanted) except -1:
        """Send the commands of each partition by themselves: of the `wanted` ones, or of all."""
        cdef Batch part
        for partition, part in self.divided([self.partition_of(one) for one in self.replies]).items():
            if wanted is None or partition in wanted:
                part.is_apart = True
                self.launch_part(part)
        return 0

    cdef int launch_part(self, Batch part) except -1:
        if self.deadline is not None:
            part.deadline = self.deadline.for_part(self.roster)
        return part.launch()

    cdef dict divided(self, list labels, Py_ssize_t at=0):
        """Return {label: the Batch of the commands that have it}, given a label for each of the `replies`.
        Their commands begin at `at` in the text."""
        cdef dict parts = {}
        cdef bytes text = self.whole_text()
        cdef PendingReply pending
        cdef Batch part
        for label, pending in zip(labels, self.replies):
            part = parts.get(label)
            if part is None:
                part = parts[label] = new_batch(self.router, self.roster, self.db, self.resp, self.levels)
                part.script_texts = self.script_texts
                part.earlier = self.deadline or self.earlier
                part.pins, part.is_apart = self.pins, self.is_apart
            part.clients[pending.pipeline] = self.clients[pending.pipeline]
            part.text.raw(<char*>text + at, pending.text_bytes)
            at += pending.text_bytes
            part.add(pending, part.text.size - pending.text_bytes, pending.commands)
        return parts

    def send_next(self):
        """`deadline` is None until the batch or one of its commands has met a fault."""
        cdef Batch single = self.singles[len(self.outcomes)]
        if self.deadline is not None:
            single.deadline = self.deadline.for_part(self.roster)
        single.launch(self.one_ended)

    def one_ended(self, reply, error):
        """Replies free their keys, so they are handed out when the last command has ended."""
        cdef Batch single = self.singles[len(self.outcomes)]
        self.outcomes.append((reply, error))
        if error is not None and as_failure(error).is_transient:
            self.deadline = self.deadline or single.deadline
            if not single.has_time():
                self.refuse_untried()
        if len(self.outcomes) < len(self.singles):
            self.send_next()
            return
        for single, outcome in zip(self.singles, self.outcomes):
            single.ended(*outcome)

    def has_time(self):
        """Return whether its Deadline leaves time for another attempt."""
        key = first_of((<PendingReply>self.replies[0]).keys)
        return self.deadline.may_begin(self.roster, self.roster.plan_for(key))

    def refuse_untried(self):
        cdef Batch single
        for single in self.singles[len(self.outcomes):]:
            reached("the rest of a divided batch is refused")
            single.deadline = self.deadline
            self.outcomes.append((None, NOT_TRIED))


cdef bint may_join(Job job) except -1:
    """Return whether a command or a transaction may run in a batch. A BLOCKING command comes here only if it
    cannot wait. The reply of a VERSIONED one is not known before its writes have ended."""
    cdef Command row
    if job.is_serial() and not is_in_whole(job.stored[0]):
        return False
    if job.row is None:
        return len(job.queued) < BATCH_COMMANDS_MAX and not any(
            [row.route == VERSIONED for row, _ in job.queued])
    cdef int route = job.row.route
    return (route == ONE_KEY or route == SCRIPT or route == SCATTER or route == TWO_DATABASES
            or route == BLOCKING or (route == KEYS and not job.row.is_generator))


cdef bint enqueue(Pipeline pipeline, Job job, bint touches_others, bint silent) except -1:
    """Put a job into the batch that leaves next for its keys. Return False if it has to wait."""
    cdef Command row
    cdef list args, commands = job.commands()
    cdef int traits = (IS_BLIND * (kind_of_job(pipeline.coordinator.roster, job) == PLAIN_WRITE)
                       | IS_TRANSACTION * (job.row is None) | TOUCHES_OTHERS * touches_others
                       | IS_SILENT * silent)
    if (touches_others or job.row is None) and job.home.restricted:
        traits |= IS_PRIVATE
    for row, args in commands:
        traits |= HAS_SCRIPT * (row.route == SCRIPT) | HAS_EFFECTS * may_have_effects(row)
        if row.route == SCRIPT and job.may_leave_slot:
            traits |= MAY_ROAM * ((<Batches>pipeline.batches).reaches.of(row, args) != STAYS)
        traits |= IS_NARROW * (row.route == SORT or not (row.first_key or row.keys_of(args)))
    cdef PendingReply pending = reserve(pipeline, job.db, job.resp, job.levels, job.stored, traits)
    if pending is None:
        return False
    cdef Batch batch = <Batch>pending.batch
    cdef Py_ssize_t start = batch.text.size
    if job.row is None:
        write_command(batch.text, [b"multi", b"%d" % len(commands)])
        batch.slow += len(commands) // 4
    for row, args in commands:
        write_command(batch.text, args)
        batch.slow += not row.traits & QUICK
        if has_text(row):
            batch.note_script(args[1], len(args[1]))
        elif row.traits & BY_SHA:
            batch.pin_script(args[1], len(args[1]))
    batch.add(pending, start, 1)
    return True


cdef bint enqueue_words(Pipeline pipeline, Command row, const Words* words, keys) except -1:
    """`enqueue` for a command that takes the log, of a client that may run it and wants its reply."""
    cdef int traits = HAS_EFFECTS * row.is_write | (HAS_SCRIPT | TOUCHES_OTHERS) * (row.route == SCRIPT)
    traits |= MAY_ROAM * (words.reach != STAYS)
    cdef PendingReply pending = reserve(
        pipeline, words.db, words.resp, pipeline.levels(words.readonly), keys, traits)
    if pending is None:
        return False
    cdef Batch batch = <Batch>pending.batch
    cdef Py_ssize_t start = batch.text.size, i
    batch.text.header(b"*", words.argc)
    for i in range(words.argc):
        batch.text.bulk(words.argv[i].text, words.argv[i].size)
    batch.slow += not row.traits & QUICK
    if has_text(row):
        batch.note_script(words.argv[1].text, words.argv[1].size)
    elif row.traits & BY_SHA:
        batch.pin_script(words.argv[1].text, words.argv[1].size)
    batch.add(pending, start, 1)
    return True


cdef bint enqueue_message(Pipeline pipeline, list args) except -1:
    """Put a PUBLISH or SPUBLISH into the connection's batch of a whole database, if that has not left yet and
    may publish other messages, by scripts, transactions or events. Return whether it has joined."""
    cdef Batch batch = <Batch>pipeline.exclusive
    if batch is None or batch.has_left or not batch.traits & HAS_EFFECTS or not batch.is_whole() or not (
            pipeline.traffic.observed or batch.traits & (HAS_SCRIPT | IS_TRANSACTION)):
        return False
    cdef PendingReply pending = reserve(
        pipeline, batch.db, batch.resp, batch.levels, first_of((<PendingReply>batch.replies[0]).keys),
        IS_WRAPPED | IS_TRANSACTION | HAS_EFFECTS | IS_PRIVATE * pipeline.owner.restricted)
    if pending is None:
        return False
    cdef Py_ssize_t start = batch.text.size
    write_command(batch.text, [b"multi", b"1"])
    write_command(batch.text, args)
    batch.add(pending, start, 1)
    return True


cdef PendingReply shared_reply(Pipeline pipeline, int db, int resp, Levels levels, int traits):
    """Return the connection's last PendingReply if the next command of its whole database may share it."""
    cdef Batch batch = <Batch>pipeline.exclusive
    if batch is None or batch.has_left or not batch.has_room(db, resp, levels, 1, BATCH_BYTES_MAX):
        return None
    cdef PendingReply last = <PendingReply>batch.replies[-1]
    if (traits | last.traits) & ~(HAS_EFFECTS | HAS_SCRIPT | TOUCHES_OTHERS) or not pipeline.extend(last):
        return None
    last.traits |= traits
    return last


cdef PendingReply reserve(Pipeline pipeline, int db, int resp, Levels levels, keys, int traits):
    """Return a command's PendingReply, with the Batch that it joins, or None if it has to wait.

    Blind commands have batches of their own, one for each partition, because those go on without a leader.
    After a conflict they join the others, and only a batch that has nothing else is divided."""
    cdef Batches batches = <Batches>pipeline.batches
    cdef Roster roster = pipeline.coordinator.roster
    cdef PendingReply pending
    if batches.traffic.observed or pipeline.no_touch:
        traits |= IS_PRIVATE
    if is_in_whole(first_of(keys)):
        traits |= TOUCHES_OTHERS
        if (pending := shared_reply(pipeline, db, resp, levels, traits)) is not None:
            return pending
    cdef Batch batch = <Batch>pipeline.open_batch(first_of(keys))
    cdef bint is_member = batch is not None, is_blind = traits & IS_BLIND and not pipeline.batched_left
    cdef dict shared = batches.shared[is_blind]
    if is_member:
        if not batch.has_room(db, resp, levels, 1, BATCH_BYTES_MAX):
            return None
        if len(batch.clients) > 1 and (traits & IS_PRIVATE or batch.traits & IS_BLIND > is_blind
                                       or (traits & HAS_EFFECTS and goes_another_way(batch, traits))):
            pipeline.note_conflict()
            return None
    else:
        scope = (roster.scope_of(first_of(keys)) if is_blind
                 else roster.wide_scope_of(first_of(keys), levels.write))
        batch = None if traits & IS_PRIVATE else shared.get(scope)
        if (batch is None or batch.traits & IS_PRIVATE or batch.traits & IS_BLIND != is_blind
                or not batch.has_room(db, resp, levels, 2, SHARED_BYTES_MAX)
                or goes_another_way(batch, traits) or keeps_reads_apart(batch, traits)):
            batch = new_batch(batches.router, roster, db, resp, levels)
            batch.scope = scope
    pending = pipeline.join(batch, keys, extent_of(keys, traits), traits & IS_SILENT)
    if pending is None:
        return None
    if not batch.replies:
        shared[batch.scope] = batch
        batches.traffic.departing.append(batch)
    if not is_member:
        batch.clients[pipeline], pipeline.gathering[batch.scope] = pipeline.owner, batch
    pending.traits = traits
    return pending


cdef inline Extent extent_of(keys, int traits) except *:
    if not traits & TOUCHES_OTHERS:
        return OWN_KEYS
    return ANY_KEY if traits & MAY_ROAM or is_in_whole(first_of(keys)) else OWN_SLOT


cdef inline bint goes_another_way(Batch batch, int traits) except -1:
    """Return whether one client's write would take another's read at ONE to a distant coordinator."""
    return batch.levels.read == 1 and (batch.traits ^ traits) & HAS_EFFECTS != 0 and batch.is_far()


cdef inline bint keeps_reads_apart(Batch batch, int traits) except -1:
    """Return whether a read could wait for slow syncs, because of another client's write or staged key."""
    return not batch.traits & traits & HAS_EFFECTS and batch.roster.defaults.wait_for_sync and (
        batch.roster.env.timers.are_writes_slow)


cdef Batch new_batch(router, Roster roster, int db, int resp, Levels levels):
    cdef Batch batch = Batch.__new__(Batch)
    batch.router, batch.roster, batch.db, batch.resp, batch.levels = router, roster, db, resp, levels
    batch.text, batch.replies, batch.clients = ReplyBuffer.__new__(ReplyBuffer), [], {}
    batch.traits = IS_BLIND
    return batch


def limit_unsent_replies(Py_ssize_t bytes_max):
    """Set the bytes of replies that each client of this process may leave unread."""
    global unsent_bytes_max
    unsent_bytes_max = bytes_max


cdef bint has_room_for_replies(Pipeline pipeline) except -1:
    """Return whether a client has read enough of its replies, of those too that are not in its buffer yet. It
    must not be held back before its connection reads ahead, since it may be sending a long pipeline."""
    cdef Py_ssize_t unsent = pipeline.replies.out.unsent()
    cdef Reply reply = pipeline.replies.first
    while type(reply) is PendingReply and reply.done_with:
        unsent += len((<PendingReply>reply).value or (<PendingReply>reply).held or b"")
        reply = reply.later
    return unsent <= unsent_bytes_max or unsent <= pipeline.traffic.unsent_bytes_max


@cython.final
@cython.no_gc
@cython.freelist(256)
cdef class QuickReply:
    """A reply of a batch that a write of the log may still make slow: see `keep_quick`."""

    cdef Batch batch
    cdef PendingReply pending
    cdef Py_ssize_t text_at

    def hold_up(self, uint64_t ms):
        charge_log_write(self.pending, ms)
        time_batched(self.batch, self.pending, self.text_at, NULL)


cdef inline int time_batched(Batch batch, PendingReply pending, Py_ssize_t text_at,
                             const Waits* later) except -1:
    cdef QuickReply quick
    cdef bytes text
    if was_slow(pending):
        text = batch.whole_text()
        note_batched(pending, batch.clients[pending.pipeline], <const char*>text + text_at,
                     all_waits(pending, later), batch.levels)
    elif may_be_held_up(pending):
        quick = QuickReply.__new__(QuickReply)
        quick.batch, quick.pending, quick.text_at = batch, pending, text_at
        keep_quick(pending, quick, later)
    return 0


cdef uint64_t name_in(const char* text, const char* end) except? 0:
    """Return a hash of the name of the RESP command at `text`."""
    cdef uint64_t name = 0
    text = <const char*>memchr(text, c"$", end - text)
    end = behind_reply(text, end)
    while text < end:
        name = 131 * name + text[0]
        text += 1
    return name


cdef int note_batched(PendingReply pending, client, const char* text, Waits waits, levels) except -1:
    """Note the slow commands, or the transaction, of one reply of a batch. Their words begin at `text`."""
    cdef SlowCalls calls = pending.pipeline.slow_calls
    cdef const char* end = text + pending.text_bytes
    cdef const char* start
    cdef uint64_t usec = felt_usec(pending)
    cdef int number
    if pending.traits & IS_WRAPPED:
        text = behind_reply(text, end)
    for number in range(pending.commands):
        start, text = text, behind_reply(text, end)
        if not calls.admits(name_in(start, end), &waits, usec, pending.pipeline.coordinator.env.monotonic_ms):
            continue
        args = decoded_commands(start[:text - start])[0][0]
        if args[0] == b"multi":
            args = pending.args
        row = calls.node.commands[b"exec"] if args is pending.args else known_row(args)
        level = pending.level if number == 0 else levels.write if row.is_write else levels.read
        calls.note_routed(client, row, args, usec, own_usec(pending), waits, level)
    return 0


cdef bint has_failed_element(const char* at, const char* end) noexcept:
    """Return whether the reply of a transaction is an array with an error in it."""
    if at[0] != c"*":
        return False
    at = <const char*>memchr(at, c"\n", end - at) + 1
    while at < end and at[0] != c"-":
        at = behind_reply(at, end)
    return at < end


cdef inline bint has_text(Command row) except -1:
    """Return whether a command's first argument is the text of a script."""
    return row.route == SCRIPT and not row.traits & BY_SHA and row.name.startswith("eval")


cdef Py_ssize_t bytes_of(bytes text, Py_ssize_t start, Py_ssize_t commands) except -1:
    """Return how many bytes the first commands from a place in a batch's text take."""
    cdef Parser parser = Parser(1 << 30)
    cdef Py_ssize_t at = start, _i
    for _i in range(commands):
        parser.parse(<char*>text + at, len(text) - at)
        at += parser.used
    return at - start


cdef set partitions_in(bytes element):
    """Return the numbers in an encoded string."""
    return {int(word) for word in element.split()[1:] if word.isdigit()}
