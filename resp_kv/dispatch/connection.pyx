"""One client: bytes in, commands run in order, bytes out. No socket and no clock of its own.

The driver (shell) hands over what it read with `receive` and sends what stands in `out`.

    receive(bytes) -> parse -> row ------------------------------------------> Dispatcher.start -> replies
                                   `-> words as objects, gate (AUTH, MULTI, PAUSE) -'

The lower way is the *general path*. Whether a command then runs here or at replicas is up to the Dispatcher.

Commands overlap, replies do not: what the disk or other nodes have to answer leaves its place in the line
of replies (routing/pipeline/reply_queue.pyx), and the next command may run if it cannot tell the difference:

    owed by       may run meanwhile
    the disk      compiled reads; so a client always sees its own writes in its own order
    replicas      commands with keys, unless theirs are under way (pipeline.pyx); whole transactions;
                  a few without keys, such as PING and PUBLISH (keyless.pyx)
    a Barrier     all commands (session.pyx)

A command that cannot finish now leaves the connection waiting: its bytes stay unread, and `resume` runs it
again from the start. That is safe because handlers read before they write (commands/table.py).

    waiting         for                                              woken by
    WAIT_DISK       blocks that are being read                       the end of that read
    WAIT_ROOM       a flush: the memtable is full                    the end of a step, or the brake
                    or other nodes, which take less than is written  their links, when they have drained
    WAIT_PAUSE      the end of CLIENT PAUSE                          the clock, or CLIENT UNPAUSE
    WAIT_TURN       others, between two portions of a long command   the loop, or a timer
    WAIT_REPLICAS   replies that replicas owe to earlier commands    `resume_line`
    WAIT_SHARE      others: its input had its share of the time      the next batch
    WAIT_OUTPUT     its own reading: too many replies are unsent     the socket, when half of them are sent
    WAIT_KEYS       something in one of its keys                     whoever writes there: node/waiting.py
    WAIT_LARGE      its turn among large commands or distant writes  the end of others: large_commands.py

A connection outlives its client until its input has run: see departure.pxd.
"""

import logging
import types

cimport cython
from cluster.bus.waits cimport FOR_REPLICA
from cluster.placement.keys cimport RECEIPTS
from cluster.storage.shared cimport Lookups, Shared
from cluster.errors import CacheFull, DiskFull, NeedsDisk, Stalled, StoreError
from cluster.quorum.levels import BadLevel
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from resp_kv.commands.call cimport DONE, MUST_WAIT
from resp_kv.commands.hot_keys.counter cimport command_bytes
from resp_kv.commands.row cimport EXEC, KEYLESS, NO_KEYS, SCRIPT
from resp_kv.commands.uses cimport note_queued_uses, note_uses
from resp_kv.dispatch.departure cimport holds_input, is_long_gone
from resp_kv.dispatch.dispatcher cimport call_body
from resp_kv.dispatch.felt_time cimport (
    await_cause, begin_timed_wait, discount_attempts, end_command, end_timed_wait, first_key_of, forget_waits,
    note_cold_wait)
from resp_kv.dispatch.lookahead cimport prefetch_pipeline
from resp_kv.dispatch.session cimport (
    NOT_WAITING, WAIT_DISK, WAIT_KEYS, WAIT_LARGE, WAIT_OUTPUT, WAIT_PAUSE, WAIT_REPLICAS, WAIT_ROOM,
    WAIT_SHARE, WAIT_TURN, Session,
)
from resp_kv.node.traffic cimport (
    ALL_PAUSED, BUSY, RUNNING, WRITES_OBSERVED, WRITES_PAUSED, Traffic, monotonic_ns,
)
from resp_kv.routing.execute.command_keys cimport names_one_key
from resp_kv.routing.pipeline.reply_queue cimport ReplyQueue
from resp_kv.resp.buffered cimport are_buffers_full, kept_bytes_max
from resp_kv.resp.parser cimport FEW_WORDS, INCOMPLETE, Parser
from resp_kv.resp.unread cimport Unread

cdef object NEEDS_WORDS, STARTED, WAIT     # the imports fill them, so that no command has to look them up

from resp_kv.commands.full_disk import has_room_for, may_add
from resp_kv.commands.permission import check
from resp_kv.commands.read_port import READ_ONLY, as_read_only
from resp_kv.commands.reply_limit import check_reply
from resp_kv.commands.routes import BETWEEN_WRITES
from resp_kv.commands.scripts.debugger import note_debug_mode, refuse_debugged
from resp_kv.commands.scripts.pausing import busy_error, is_paused_as_write
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.routing.pipeline.reply_queue import NEEDS_WORDS, STARTED, WAIT
from resp_kv.dispatch.resolving import (
    EXPECTED_ERRORS, ONLY_LISTENING, RUN_AT_ONCE, WHILE_LISTENING, aborted, call, resolve)
from resp_kv.dispatch.session import Barrier
from resp_kv.resp.sizes import is_short
from resp_kv.resp.values import BLOCKED, NO_REPLY, QUEUED

log = logging.getLogger("resp_kv.dispatch.connection")
cdef object GeneratorType = types.GeneratorType
cdef Dispatcher SINGLE_NODE = Dispatcher()

cdef enum:
    COLD_MAX = 1024                   # cold reads of one connection under way
    RETRIES_MAX = 8                   # then a command reads synchronously: a cache too small
    # Of a client that has not said its password: bytes of an unfinished command, and of unread replies.
    STRANGER_QUERY_BYTES_MAX = 32 * 1024
    STRANGER_UNSENT_BYTES_MAX = 4 * 1024
cdef Py_ssize_t cold_bytes_max = 16 << 20


def limit_cold_replies(Py_ssize_t bytes_max):
    """Set the bytes of answers to cold reads that each connection of this process may hold back."""
    global cold_bytes_max
    cold_bytes_max = bytes_max


cdef class ColdRead(Reply):
    """The reply that the disk owes: what was asked, and the answer when it is there."""

    cdef int write(self, ReplyBuffer out) except -1:
        return out.raw(self.answer.start, self.answer.size)


cdef class Connection(Session):
    """`node`: the Node; `index`: the command names; `id`: counts up over the life of the process."""

    def __init__(self, node, CommandIndex index, Traffic traffic, id, on_cluster_port=False, has_tls=False,
                 on_read_port=False):
        self.node, self.index, self.traffic, self.id = node, index, traffic, id
        self.on_cluster_port, self.has_tls, self.on_read_port = on_cluster_port, has_tls, on_read_port
        self.parser = Parser(node.config.get("proto-max-bulk-len"))
        self.replies, self.unread = ReplyQueue(), Unread()
        self.out = self.reply = self.replies.out
        self.keyspace = node.keyspaces[0]
        self.fd = -1
        self.addr = self.laddr = ""
        self.name = self.lib_name = self.lib_ver = b""
        self.watched = {}
        self.created_ms = self.last_used_ms = node.monotonic_ms
        self.current_reply_mode = "on"
        self.may_wait = True
        node.users.welcome(self)
        self.meter, self.atomicity = node.meter, node.atomicity
        self.slow_calls = node.slow_calls
        self.use_dispatcher(node.dispatcher or SINGLE_NODE)

    def use_dispatcher(self, Dispatcher dispatcher not None):
        """It is new, or its node has come a step closer to being part of a cluster."""
        self.dispatcher, self.pipeline = dispatcher, dispatcher.new_pipeline(self)
        self.node.others.renew_consistency(self)

    # -- bytes in -----------------------------------------------------------------------------

    cdef int receive(self, const char* text, Py_ssize_t count) except -1:
        """Take in bytes just read and run the complete commands among them, for one share of time."""
        cdef Py_ssize_t used = 0
        self.bytes_in += count
        self.traffic.bytes_in += count
        self.traffic.reads += 1
        self.traffic.share_end_ns = self.traffic.turn_ns + self.traffic.share_ns
        if self.unread.left() == 0 and not self.waiting:
            used = self.run(text, count, True)
        if used < count and not self.closing:
            self.save(text + used, count - used)
            if used == 0 and not self.waiting:
                self.run_unread()
        if self.cold and not self.waiting:
            self.waiting = WAIT_DISK
        return self.stow(kept_bytes_max()) if are_buffers_full() else 0

    cdef int save(self, const char* text, Py_ssize_t count) except -1:
        """Keep bytes for later; over the limit the connection closes."""
        if self.unread.left() + count <= (
                self.traffic.backlog_bytes_max if self.parser.trusted else STRANGER_QUERY_BYTES_MAX):
            return self.unread.add(text, count)
        return self.refuse_input()

    cdef int refuse_input(self) except -1:
        """A client that has not read its earlier replies is not waited for: it may be blocked in sending."""
        cdef bint is_stuck = self.waiting == WAIT_OUTPUT
        self.reply = self.replies.end()
        self.fail(None, "ERR client query buffer limit reached "
                        "(directive client-query-buffer-limit), closing the connection"
                        if self.parser.trusted else
                        "ERR too long for a client without a password, closing the connection")
        self.close_for_its_queries()
        if is_stuck:
            self.node.host.call_later(0, self.kill)
        return self.unread.use(self.unread.left())

    cdef int run_unread(self) except -1:
        """Run what has piled up, in stretches that may each hold the longest command."""
        cdef Py_ssize_t left, count, used
        while True:
            left = self.unread.left()
            count, used = min(left, self.traffic.query_bytes_max), 0
            try:
                if self.parser.may_complete(count):
                    used = self.run(self.unread.open(count), count, False)
            finally:
                self.unread.use(used)
            if count == left or self.waiting or self.closing:
                return 0
            if used == 0:
                return self.refuse_input()

    cdef Py_ssize_t run(self, const char* text, Py_ssize_t count, bint is_new) except -1:
        """Run commands from `text`; returns how many bytes are done with."""
        cdef Py_ssize_t at = 0, foreseen = 0
        self.dispatcher.begin_run(self, is_new)
        if self.left_ms and holds_input(self, self.traffic.turn_ns // 1_000_000):
            self.wait(WAIT_DISK if self.cold else WAIT_SHARE)
            return 0
        try:
            while at < count and not self.waiting and not self.closing:
                if (self.traffic.turn_ns > self.traffic.share_end_ns or self.owes_enough(self.out)
                        or (self.reply is not self.out and self.owes_enough(self.reply))):
                    self.give_way()
                    break
                if self.parser.parse(text + at, count - at) == INCOMPLETE:
                    break
                self.is_followed = at + self.parser.used < count
                if at >= foreseen and self.is_followed:
                    foreseen = prefetch_pipeline(self, text + at, text + count) - text
                self.argv, self.argc = self.parser.argv, self.parser.argc
                if self.argc == 0:
                    self.traffic.turn_ns = monotonic_ns()
                elif (execute_without_touch(self) if self.no_touch else self.execute()) == 0:
                    break
                at += self.parser.used
        except ProtocolError as error:
            self.parser.restart()
            if self.replies.count:
                self.wait_for_replies()
                return at
            self.fail(None, "ERR " + str(error))
            self.closing = True
        if self.parser.capacity > FEW_WORDS or self.parser.inline_words is not None:
            self.parser.release()
            self.argv, self.argc = self.parser.argv, 0
        return count if self.closing else at

    def peek_input(self, Py_ssize_t bytes_max):
        """Return the first bytes that wait to be run. Call it only while none of its commands is running."""
        cdef Py_ssize_t count = min(self.unread.left(), bytes_max)
        if count == 0:
            return b""
        try:
            return PyBytes_FromStringAndSize(self.unread.open(count), count)
        finally:
            self.unread.use(0)

    def skip_commands(self, bytes more, Py_ssize_t count_max):
        """Add `more` to the input of a closed connection, and drop at most so many commands. Return how many
        there were."""
        cdef Py_ssize_t at = 0, count = 0
        if more:
            self.unread.add(PyBytes_AS_STRING(more), PyBytes_GET_SIZE(more))
        cdef Py_ssize_t left = self.unread.left()
        cdef const char* text = self.unread.open(left)
        self.parser.restart()
        try:
            while at < left and count < count_max and self.parser.parse(text + at, left - at) != INCOMPLETE:
                at += self.parser.used
                count += self.parser.argc != 0
        except ProtocolError:
            pass                           # nothing behind it would have run
        self.unread.use(at if count == count_max else left)
        return count

    cdef bint reads_ahead(self) noexcept:
        """Whether its input is taken in though none of it is run now. (Of one that waits for keys, or for
        a replica that is away, its end is noticed so.)"""
        return (self.parser.trusted and not self.ended and not self.closing and (
            self.waiting == WAIT_OUTPUT or self.waiting == WAIT_KEYS
            or (self.waiting == WAIT_TURN and self.pause_ms >= LONG_PAUSE_MS)))

    cdef bint owes_enough(self, ReplyBuffer written) noexcept:
        """Whether so much is unsent that the next command has to wait for its client to read."""
        return written.unsent() > (
            self.traffic.unsent_bytes_max if self.parser.trusted else STRANGER_UNSENT_BYTES_MAX)

    cdef int give_way(self) except -1:
        """Stop before the next command: replies have to leave first, or others have to be served."""
        if self.cold:
            return self.wait(WAIT_DISK)
        self.pause_ms = 0
        if self.traffic.turn_ns > self.traffic.share_end_ns:
            return self.wait(WAIT_SHARE)
        return self.wait(WAIT_OUTPUT if self.owes_enough(self.out) else WAIT_REPLICAS)

    # -- one command --------------------------------------------------------------------------

    @cython.nonecheck(False)           # only `row` can be None, and every command comes here
    cdef int execute(self) except -1:
        """Run the command in argv. 1: done with it. 0: waiting, it has to be run again."""
        cdef Command row = self.index.find(self.argv[0].text, self.argv[0].size)
        if self.replies.count:
            if not (self.may_follow(row) or type(self.replies.last) is Barrier):
                return self.wait_for_replies()
            self.reply = self.replies.end()
        if (row is None or (self.gated and not self.may_pass(row)) or self.traffic.paused != RUNNING
                or self.traffic.observed > (0 if row.is_write else <int>WRITES_OBSERVED)
                or not (self.argc == row.arity or (row.arity < 0 and self.argc >= -row.arity))):
            return self.general(row)
        cdef Py_ssize_t before = self.reply.size
        if self.traffic.recent_uses is not None:
            note_uses(self.traffic.recent_uses, self, row)
        outcome = self.dispatcher.start(self, row, None)
        if outcome is NEEDS_WORDS:
            return self.general(row)
        if outcome is WAIT:
            if self.waiting:
                return 0
            if row.deferrable and self.cold < COLD_MAX and self.retries == 0:
                return self.defer(row)
            return self.wait(WAIT_DISK)
        note_started(self, row, None, before, False)
        if self.aside is not None:
            self.write_aside()
        if self.traffic.awaited and row.is_write and (not names_one_key(row) or (
                self.db, self.argv[1].text[:self.argv[1].size]) in self.node.waiting.queues):
            self.wrote_keys(row, self.arguments())
        return self.took(row)

    cdef object outcome_of(self, Command row, error):
        """Return what `Dispatcher.start` says of a command without `args` after the exception that is being
        handled."""
        if isinstance(error, DiskFull):
            return NEEDS_WORDS             # the command may be one that adds no data
        if isinstance(error, Stalled):
            self.wait(WAIT_ROOM)
        if isinstance(error, (NeedsDisk, Stalled)):
            return WAIT
        if isinstance(error, BadLevel):
            self.fail(row, f"ERR {error}")
        elif isinstance(error, (CommandError, StoreError)):
            self.fail(row, error.text)
        else:
            self.fail_internally(row)
        return NO_REPLY

    cdef int run_body(self, Command row) except -1:
        """Run a compiled command. Unless it returns DONE, nothing is left of its reply."""
        cdef Py_ssize_t before = self.reply.size
        try:
            return call_body(self, row, before)
        except Exception as error:
            self.reply.truncate(before)
            if isinstance(error, EXPECTED_ERRORS):
                raise
            self.fail_internally(row)
            return DONE

    cdef int fail_internally(self, Command row) except -1:
        """Log the exception that is being handled, which is a bug, and end the command with an error."""
        name = "?" if row is None else row.name
        log.exception("command %s failed", name)
        self.node.others.note_fault()
        return self.fail(row, f"ERR internal error while running '{name}', see the server's log")

    cdef bint may_follow(self, Command row) noexcept:
        """Whether it may run while replies to earlier commands are owed: see the top."""
        cdef bint in_multi = self.current_transaction is not None
        if row is None or (are_buffers_full() and not (row.is_write or in_multi)):
            return False
        if self.traffic.paused != RUNNING:
            return False
        if row.traits & KEYLESS and not (in_multi or self.cold) and row.name in BETWEEN_WRITES:
            return not self.gated or self.only_restricted
        return (not self.gated or in_multi or self.may_pass(row)) and (row.deferrable if self.cold else (
            in_multi or row.first_key != 0 or row.movable_keys or row.name == "multi"))

    cdef int wait_for_replies(self) except -1:
        return self.wait(WAIT_DISK if self.cold else WAIT_REPLICAS)

    cdef int took(self, Command row, list args=None) except -1:
        """Count a command that has just finished."""
        cdef uint64_t now = monotonic_ns()
        cdef uint64_t nsec = now - self.traffic.turn_ns
        self.traffic.turn_ns = now
        self.traffic.commands += 1
        self.last_row = row
        self.may_show_unsynced |= not row.shows_only_its_keys
        row.note(nsec)
        if self.meter is not None:
            self.dispatcher.measure(self, row, nsec)
            self.error = None
        if self.retries:
            self.retries = 0
            self.keyspace.shared.synchronous = False
        end_command(self, row, args, nsec // 1000)
        return 1

    cdef int general(self, Command row) except -1:
        cdef list args = self.arguments()
        cdef Py_ssize_t before = self.reply.size
        cdef str mode = self.current_reply_mode
        cdef bint ran = False
        cdef list logged = args            # its words for the slow log
        if self.cold:
            return self.wait(WAIT_DISK)
        if self.queued and self.node.waiting.answer(self) is not None:
            return self.end_waiting(row, args)
        try:
            if row is None or row.is_container:
                row = resolve(self, row, args)
            if not row.arity_fits(len(args)):
                row.rejected_calls += 1
                raise CommandError(f"ERR wrong number of arguments for '{row.name}' command")
            if (self.gated or self.traffic.paused != RUNNING) and self.gate(row, args):
                if self.waiting:
                    return 0
                value = QUEUED
            else:
                if self.on_read_port and row.route == SCRIPT:
                    row = as_read_only(row, args)
                if row.is_write or (self.current_transaction is not None and row.name == "exec"):
                    if not self.may_write(row):
                        return self.wait(WAIT_ROOM)
                self.last_row = row        # CLIENT LIST shows itself
                ran = True
                if row.route == EXEC and self.current_transaction is not None:
                    logged = args + first_key_of(self.current_transaction)
                    if self.traffic.recent_uses is not None:
                        note_queued_uses(self.traffic.recent_uses, self, self.current_transaction.queued)
                elif self.traffic.recent_uses is not None:
                    note_uses(self.traffic.recent_uses, self, row)
                value = self.dispatcher.start(self, row, args)
                if value is WAIT:
                    return 0
                if value is STARTED:
                    note_started(self, row, args, before, mode == "skip")
                    return self.took(row, logged)
            if value is BLOCKED:
                self.queued = True
                return self.wait(WAIT_KEYS)
            if (row.is_generator and value is not QUEUED) or type(value) is GeneratorType:     # as EXEC may
                self.generator, self.generator_row, self.generator_args = value, row, logged
                self.generator_nsec = 0
                return self.step_generator()
            self.reply.encode(value if row.is_write or is_short(value) else check_reply(self, row, value))
        except NeedsDisk:
            return self.wait(WAIT_DISK)
        except Stalled:
            return self.wait(WAIT_ROOM)
        except (CommandError, StoreError) as error:
            if (self.queued and error.text.startswith("WRONGTYPE")
                    and self.node.waiting.ignores_type(self, row, args)):
                return self.wait(WAIT_KEYS)
            self.reply.truncate(before)
            if ran:
                self.fail(row, error.text)
            else:
                self.refuse(row, error.text)
        except Exception:
            self.reply.truncate(before)
            self.fail_internally(row)
        if not ran:             # refused, or queued: EXEC counts it when it runs
            self.last_row = row
            return self.settle(None, before, mode, args)
        return self.settle(row, before, mode, logged)

    cdef object run_here(self, Command row, list args):
        """Return the reply value of a command, or NO_REPLY if its body has written the reply already."""
        if self.traffic.observed:
            return self.node.observers.run(self, row, args)
        if row.body == NULL:
            return row.handler(self, args)
        if self.run_body(row) == MUST_WAIT:
            raise NeedsDisk
        return NO_REPLY

    cdef int settle(self, Command row, Py_ssize_t before, str mode, list args) except -1:
        """After a general command: CLIENT REPLY's rule; counters of `row`, None if nothing ran."""
        if mode != "on" and self.current_reply_mode == mode and (
                row is None or not row.name.endswith("subscribe")):      # (what these say are messages)
            self.reply.truncate(before)
        note_started(self, row, args, before, mode == "skip")
        if self.aside:
            self.write_aside()
        if self.queued:
            self.queued = False
            self.node.waiting.remove(self)
            self.waiting = WAIT_SHARE      # what it has sent behind it waits for its own turn
        if self.traffic.awaited and row is not None and (row.is_write or row.name == "exec"):
            self.wrote_keys(row, args)
        if row is not None:
            return self.took(row, args)
        self.traffic.turn_ns = monotonic_ns()
        forget_waits(self)
        return 1

    def may_write(self, Command row):
        """False while the store has no room; raises WriteRefused where it refuses writes."""
        if not self.would_write(row):
            return True
        cdef bint is_exec = row.name == "exec"
        cdef int database = self.keyspace.database if row.is_write or is_exec else RECEIPTS    # no cache
        try:
            if not self.traffic.has_room(self.keyspace.shared.store, database,
                                         self.parser.used + is_exec * self.multi_bytes):
                return False
        except DiskFull as error:
            rows = [queued for queued, _ in self.current_transaction.queued] if is_exec else [row]
            if may_add(rows):
                raise
            if not (self.traffic.quota.admits_upkeep(self.parser.used) if isinstance(error, CacheFull)
                    else has_room_for(self.keyspace.shared.store, rows)):
                return False
        self.wrote = True
        return True

    cdef int gate(self, Command row, list args) except -1:
        """1: not to be run now (queued, or waiting); 0: go on. Raises what refuses the command."""
        if not self.parser.trusted and not row.no_auth:
            row.rejected_calls += 1
            raise CommandError("NOAUTH Authentication required.")
        if row.route == NO_KEYS and row.name == "script|debug":
            note_debug_mode(self, args)
        if self.restricted and not self.may_pass(row):
            self.last_row = row            # as ACL LOG shows it
            check(self, row, args)
        if self.on_read_port and row.is_write and row.route != SCRIPT:
            row.rejected_calls += 1
            raise CommandError(READ_ONLY)
        if self.traffic.paused == BUSY and (error := busy_error(self, row)) is not None:
            row.rejected_calls += 1
            raise error
        if self.listening and row.name not in WHILE_LISTENING:
            row.rejected_calls += 1
            raise CommandError(ONLY_LISTENING % row.name)
        if row.route == SCRIPT:
            refuse_debugged(self, row)
        if self.current_transaction is not None and row.name not in RUN_AT_ONCE:
            self.dispatcher.check_queued(self, row, args)
            if self.on_read_port and row.route == SCRIPT:
                row = as_read_only(row, args)
            self.current_transaction.queue(self, row, args)
            return 1
        if self.traffic.paused == ALL_PAUSED or (
                self.traffic.paused == WRITES_PAUSED and is_paused_as_write(self, row, args)):
            self.wait(WAIT_PAUSE)
            return 1
        return 0

    cdef int fail(self, Command row, str text) except -1:
        """Reply with an error and count it; a transaction under way is broken by it."""
        self.reply.error(text)
        self.traffic.errors += 1
        self.node.stats.note_error(text.partition(" ")[0])
        if row is not None:
            row.failed_calls += 1
            self.error = text
        if self.current_transaction is not None and (row is None or row.name not in RUN_AT_ONCE):
            self.current_transaction.broken = True
        return 0

    cdef int refuse(self, Command row, str text) except -1:
        """Reply to a command that did not run; a refused EXEC ends its transaction, as in Redis."""
        if row is not None and row.name == "exec":
            text = aborted(text)
            self.transaction, self.watched = None, {}
        return self.fail(None, text)

    cdef list arguments(self):
        cdef Py_ssize_t i
        return [PyBytes_FromStringAndSize(self.argv[i].text, self.argv[i].size)
                for i in range(self.argc)]

    def current_arguments(self):
        """Return the words of the command that is being run."""
        return self.arguments()

    # -- waiting ------------------------------------------------------------------------------

    cdef int wait(self, int reason) except -1:
        self.waiting = WAIT_OUTPUT if self.cold and self.owes_enough(self.out) else reason
        self.retries += self.waiting == WAIT_DISK
        return begin_timed_wait(self)

    def inherit_waits(self):
        """Its paused command has waited for the job or request that is ending."""
        end_timed_wait(self, True)

    def time_attempt(self):
        """An attempt of its blocking command begins or ends. The time between two calls counts as a wait."""
        end_timed_wait(self, True)
        await_cause(self, FOR_REPLICA)

    def discount_attempts(self, uint64_t timeout_ms=0):
        """The attempts have found nothing, so their time was part of the command's own wait. If the command
        has ended by a time-out, that holds only for so much of it."""
        discount_attempts(self, timeout_ms)

    cdef int defer(self, Command row) except -1:
        """Leave the place of the read under way in the line of replies, and go on with the next command."""
        cdef ColdRead read = ColdRead.__new__(ColdRead)
        read.args, read.row, read.answer = self.arguments(), row, ReplyBuffer()
        read.answer.resp3 = self.out.resp3
        read.began_ms = self.node.monotonic_ms
        self.replies.add(read)
        self.cold += 1
        return 1

    cdef int read_again(self) except -1:
        """Blocks have come: ask again for the replies that the disk still owes, in order."""
        cdef ColdRead read
        cdef Parser words = Parser()
        cdef bytes arg
        cdef list reads = self.replies.of_kind(ColdRead)
        cdef Py_ssize_t held = sum([read.answer.size for read in reads])
        for read in reads:
            if read.done_with or (
                    (held > cold_bytes_max or are_buffers_full()) and read is not self.replies.first):
                continue
            words.restart()
            for arg in read.args:
                words.add(PyBytes_AS_STRING(arg), PyBytes_GET_SIZE(arg))
            self.argv, self.argc, self.reply = words.argv, words.argc, read.answer
            try:
                read.done_with = self.run_body(read.row) == DONE
            except NeedsDisk:
                pass
            except (CommandError, StoreError) as error:
                self.fail(read.row, error.text)
                read.done_with = True
            if read.done_with:
                if self.traffic.key_counter is not None:
                    self.dispatcher.count_keys(self, read.row, read.args, command_bytes(read.args), 0)
                self.cold, held = self.cold - 1, held + read.answer.size
                note_cold_wait(self, read.began_ms)
                self.took(read.row)
        self.replies.drain()
        self.reply = self.out
        return 0

    cdef int step_generator(self) except -1:
        """Run a long command up to its next pause, or to its end."""
        cdef uint64_t began = monotonic_ns()
        self.traffic.turn_ns = began - self.generator_nsec
        try:
            self.pause_ms = next(self.generator) or 0
        except StopIteration as stop:
            return self.finish_generator(stop.value)
        except NeedsDisk:      # its bytes are consumed already: begin again with what was kept
            self.generator = self.generator_row.handler(self, self.generator_args)
            self.wait(WAIT_DISK)
            return 1
        except (CommandError, StoreError) as error:
            return self.finish_generator(CommandError(error.text))
        except Exception:
            log.exception("command %s failed", self.generator_row.name)
            return self.finish_generator(CommandError(
                f"ERR internal error while running '{self.generator_row.name}', "
                "see the server's log"))
        self.generator_nsec += monotonic_ns() - began
        self.waiting = WAIT_REPLICAS if self.pause_ms < 0 else WAIT_TURN       # see UNTIL_WOKEN
        begin_timed_wait(self)
        return 1

    cdef int finish_generator(self, object value) except -1:
        cdef Py_ssize_t before = self.reply.size
        cdef list args = self.generator_args
        self.generator = self.generator_args = None
        self.waiting = NOT_WAITING
        if isinstance(value, CommandError):
            self.fail(self.generator_row, value.text)
        else:
            self.reply.encode(value)
        return self.settle(self.generator_row, before, self.current_reply_mode, args)

    def is_long_gone(self, uint64_t now_ms):
        """Return whether its client has left, too long before this monotonic time: see departure.pxd."""
        return is_long_gone(self, now_ms)

    def may_skip_attempt(self):
        """Return whether its blocking command may wait without having tried its keys. If the client then
        leaves, the command ends the connection even though it has an element, so nothing must follow it."""
        return not (self.left_ms or self.is_followed)

    def note_blocked(self):
        """The first attempt of its blocking command has found nothing. A client that has left takes no
        element from now on."""
        if self.left_ms and self.queued:
            self.closing = True
            self.rouse()

    def mark_closed(self):
        """Note that its socket has ended. A paused command is dropped at once: it refers to the connection,
        may hold a snapshot of the engine, and the garbage collector seldom runs."""
        self.closed = self.closing = True
        self.generator = None

    def resume_line(self):
        """Replies have come from replicas: write them, and go on if that was waited for."""
        self.replies.drain()
        if self.replies.count == 0:
            self.reply = self.out
        if self.waiting == WAIT_REPLICAS or self.waiting == WAIT_LARGE:
            self.resume()
        elif are_buffers_full():
            self.stow(kept_bytes_max())

    def resume(self):
        """What it waited for may have happened: go on where it stopped."""
        if self.closing or self.closed:
            return
        self.waiting = NOT_WAITING
        self.traffic.turn_ns = monotonic_ns()
        self.traffic.share_end_ns = self.traffic.turn_ns + self.traffic.share_ns
        end_timed_wait(self, False)
        if self.retries > RETRIES_MAX:
            self.keyspace.shared.synchronous = True
        try:
            if self.cold:
                self.read_again()
            if self.generator is not None:
                self.step_generator()
            if not self.waiting and self.unread.left():
                self.run_unread()
            if self.cold and not self.waiting:
                self.wait(WAIT_DISK)
        finally:
            self.keyspace.shared.synchronous = False
        if not self.cold and not self.waiting:
            self.retries = 0
        if are_buffers_full():
            self.stow(kept_bytes_max())

    # -- commands inside commands; keys that others wait for ----------------------------------

    def call(self, Command row, list args):
        """Run a row now, to its end: its reply value, or the CommandError it ended in."""
        cdef bint before = self.may_wait
        self.may_wait = False
        try:
            return call(self, row, args)
        finally:
            self.may_wait = before

    def wake(self):
        """Run the command that waits for keys again, and nothing behind it: others may be in their turn."""
        cdef object others = self.node.current_client
        cdef uint64_t turn_ns = self.traffic.turn_ns, share_end_ns = self.traffic.share_end_ns
        if self.waiting != WAIT_KEYS or self.closing:
            return
        self.waiting = NOT_WAITING
        self.traffic.turn_ns = monotonic_ns()
        self.traffic.share_end_ns = self.traffic.turn_ns + self.traffic.share_ns
        self.node.current_client = self
        try:
            self.run_unread()
            if are_buffers_full():
                self.stow(kept_bytes_max())
        except Exception:                  # it is not known how much of its input has run
            log.exception("serving %s failed, its connection is closed", self)
            self.node.others.note_fault()
            self.closing = True
        finally:
            self.node.current_client = others
            self.traffic.turn_ns, self.traffic.share_end_ns = turn_ns, share_end_ns
        self.rouse()

    cdef int rouse(self) except -1:
        """Have the driver look at it when the batch ends."""
        self.roused = True
        self.note_activity()
        if not self.told:
            self.told = True
            self.traffic.told.append(self)
        return 0

    cdef int end_waiting(self, Command row, list args) except -1:
        """Its time is over, CLIENT UNBLOCK has ended it, or a search has its reply: it is not run again."""
        cdef Py_ssize_t before = self.reply.size
        answer = self.node.waiting.answer(self)
        if isinstance(answer, CommandError):
            self.fail(row, answer.text)
        else:
            self.reply.encode(answer)
        return self.settle(row, before, self.current_reply_mode, args)

    cdef int wrote_keys(self, Command row, list args) except -1:
        """Who waits for the keys of a command that has just ended is served before anything else runs."""
        waiting = self.node.waiting
        if row.is_write:
            waiting.wrote(self, row, args)
        if waiting.filled and not waiting.serving:
            waiting.serve(self.node)
        return 0

    def feed(self, bytes text):
        """Take in bytes as if they had come from a socket (tests do)."""
        self.note_activity()
        self.traffic.turn_ns = monotonic_ns()
        self.receive(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))


cdef int execute_without_touch(Connection c) except -1:
    """`Connection.execute` for a client with CLIENT NO-TOUCH, whose lookups say nothing about a cache."""
    cdef Shared shared = c.keyspace.shared
    cdef Lookups cache_lookups = shared.cache_lookups
    try:
        return c.execute()
    finally:
        shared.cache_lookups = cache_lookups


cdef inline int note_started(Connection c, Command row, list args, Py_ssize_t before,
                             bint was_skipped) except -1:
    """A command has its reply from `before` on, or its place in the queue. `row` is None if nothing ran."""
    if c.traffic.key_counter is not None and row is not None:
        c.dispatcher.count_keys(c, row, args, c.parser.used, before)
    if was_skipped:
        c.reply_mode = "on"
    if args is not None and c.tracked:
        c.node.observers.command_ended(c, row)
    return 0
