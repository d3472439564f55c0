"""The commands of one connection that are under way at replicas.

Many commands of a pipeline are under way at once; each has a PendingReply in the connection's line of replies
(reply_queue.pyx). Commands that could disturb each other wait: of one key, reads may overlap with reads and
plain writes with plain writes (they go the same way and keep their order). So may transactions across slots
that write and watch nothing, and recorded jobs. Everything else only comes when what is under way has ended,
and a script that may use any key has nothing beside its batch. So a client sees its own commands as if they
ran one by one. In a whole database other clients see that order, too: nothing is under way there beside one
batch or one other command, except for the plain reads and writes of the lower levels.

A pipeline that has had to wait for one of its keys is likely to do so again, as with pairs of SET and EXPIRE,
and each wait takes a round trip and a sync. So it then waits for all its replies, and sends the rest of its
input in batches, whose leaders keep the order. Its plain reads and writes join those, too.

Values may have megabytes, so the number of commands in flight follows their size: it shrinks at once to what
makes window_bytes, and grows by one with each reply. A GET goes by the size of this node's own version; where
that is not at hand, a connection starts with few.

Nobody here knows a socket: when the reply at the head of the queue is done its owner goes into
`traffic.woken`, and the driver lets that connection go on.
"""

import logging

cimport cython
from cluster.atomic.leased cimport leased_keyspace
from cluster.bus.results cimport SUCCESS
from cluster.bus.roster cimport key_of_database
from cluster.bus.waits cimport FOR_REPLICA, add_wait, ending_waits, inherit, subject_of, take_gap
from cluster.bus.wire cimport ONCE, STRICT
from cluster.placement.keys cimport DATABASE_AT, PREFIX_BYTES, SLOTS, WHOLE, encode_key, unit_of
from cluster.quorum.plan cimport Plan
from cluster.requests.reads cimport lend, needs_job
from cluster.requests.request cimport OTHER_TYPE, Request
from cluster.requests.write cimport AT_DELEGATE, IN_LOG, Write
from cluster.storage.limits cimport check_pair
from cluster.storage.shared cimport Shared, add_lookups
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.expiry cimport has_passed
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport take_shown
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint32_t, uint64_t
from resp_kv.commands.call cimport SHORT_REPLY_BYTES
from resp_kv.commands.versions.version_bodies cimport (
    holds_collection, is_there, write_context, write_versions)
from resp_kv.node.meter cimport NO_LEVEL, CommandMeter
from resp_kv.node.traffic cimport monotonic_ns
from resp_kv.resp.buffered cimport SMALL_BUFFER_BYTES, TINY_BUFFER_BYTES
from resp_kv.routing.pipeline.counted_replies cimport end_key_use
from resp_kv.routing.pipeline.slow_replies cimport charge_log_write, time_single

from cluster.errors import StoreError, WrongType
from cluster.quorum import levels as level_codes
from cluster.quorum.failure import as_failure
from cluster.quorum.outcome import with_own_limit
from cluster.versions.state import DamagedState
from resp_kv.commands.reply_limit import ReplyTooLarge
from resp_kv.node.slowlog import FormerClient
from resp_kv.resp.held import HeldBytes
from resp_kv.routing.access cimport READS_KEY, READS_KEYS, READS_VERSIONS
from resp_kv.routing.held_reads import read_as_job
from resp_kv.routing.pipeline.faults import error_line
from resp_kv.routing.written_context import LastStamp

log = logging.getLogger(__name__)

cdef int QUORUM = level_codes.QUORUM, SERIAL = level_codes.SERIAL
cdef enum:
    FIRST_BLIND_WINDOW = 16
    FEW_WOKEN = 128                # clients answered at once; the short values of further ones count, too
    UNCHECKED_READS = 2            # of a pipeline, so that a lone GET pays for no look at sizes
cdef Py_ssize_t window_bytes = 32 << 20
cdef ReplyBuffer scratch = ReplyBuffer()
COMMAND_LIMIT = "the limit is the command's TIMEOUT"


def limit_window(Py_ssize_t bytes_max):
    """Set the bytes of values that each connection of this process may have in flight."""
    global window_bytes
    window_bytes = bytes_max


@cython.no_gc              # the queue lets go of its replies when they are answered or it is closed
cdef class PendingReply(Reply):
    """The reply that replicas owe. `resolve` ends it from Python."""

    cdef int done(self, Request request) except -1:
        cdef Write write
        if self.done_with:
            return 0
        if request.result != SUCCESS:
            self.error = request.text
        elif (self.form == AS_VALUE or self.form == AS_VERSIONS) and needs_job(<Read?>request):
            return self.wait_for_key(request)
        elif self.form == AS_VALUE:
            self.take_winner(<Read?>request)
        elif self.form == AS_VERSIONS:
            self.take_versions(<Read?>request)
        elif self.form == AS_CONTEXT:
            write = <Write?>request
            if write.state == AT_DELEGATE or write.state == IN_LOG:
                LastStamp(write, (<object>self).take_context).find(self.pipeline.coordinator)
            else:
                self.take_context(write.hlc, write.actor)
            return 0
        return self.settle()

    def wait_for_key(self, Read request):
        """A transaction across slots holds the key of a plain read, or its version is not settled."""
        cdef Pipeline pipeline = self.pipeline
        if pipeline.closed:
            return self.settle()
        name, self.form = b"get" if self.form == AS_VALUE else b"kv.get", AS_BYTES
        levels = Levels(request.level, request.level, request.timeout_ms, pipeline.write_timeout_ms,
                        request.flags)
        read_as_job(pipeline.batches.router, name, request, 3 if pipeline.replies.out.resp3 else 2, levels,
                    (<object>self).resolve)
        return 0

    cdef int take_versions(self, Read request) except -1:
        """What KV.GET shows of the record that was read."""
        cdef Row row
        cdef uint64_t now_ms = self.pipeline.coordinator.clock.now_ms
        cdef ReplyBuffer out = begin_encoding(self.pipeline)
        if request.found:
            lend(request, &row)
        try:
            self.pipeline.count_read(request.key, request.found and is_there(&row, now_ms))
            if request.found and holds_collection(&row, now_ms):
                self.error = WrongType().text
                return 0
            write_versions(out, &row if request.found else NULL, now_ms)
        except DamagedState as error:
            self.error = f"ERR {error}"
            return 0
        if out.size > SHORT_REPLY_BYTES and not self.pipeline.closed and out.size > (
                bytes_max := self.pipeline.owner.node.config.get("max-reply-bytes")):
            self.error = ReplyTooLarge(bytes_max).text
        self.value, self.form = out.take(), AS_BYTES
        return 0

    cpdef take_context(self, uint64_t hlc, uint64_t actor):
        """End a KV.SET whose write has this dot."""
        cdef ReplyBuffer out = begin_encoding(self.pipeline)
        write_context(out, hlc, actor)
        self.form = AS_BYTES
        self.resolve(out.start[:out.size])

    cdef int take_winner(self, Read request) except -1:
        """What plain GET shows of the version that was read."""
        cdef Row row
        cdef Unwrapped string
        cdef uint64_t now_ms = self.pipeline.coordinator.clock.now_ms
        if request.found:
            lend(request, &row)
            if is_head(&row):
                if not row.tombstone and not has_passed(row.expiry, now_ms):
                    self.error = WrongType().text
            elif take_shown(&row, now_ms, &string):
                self.found = True
                self.value = string.value[:string.value_bytes] if request.actor & 1 else request.value
        return self.pipeline.count_read(request.key, self.found)

    cdef int consulted(self, const char* value, Py_ssize_t size) except -1:
        if value != NULL:
            self.found, self.value = True, value[:size]
        elif size == OTHER_TYPE:
            self.error = WrongType().text
        self.pipeline.count_read(first_of(self.keys), self.found)
        return self.settle()

    cdef int not_consulted(self) except -1:
        cdef Pipeline pipeline = self.pipeline
        try:
            pipeline.coordinator.read(self.keys, pipeline.read_level, pipeline.read_timeout_ms, self,
                                      pipeline.read_flags())
        except level_codes.BadLevel as error:      # its replicas have become others
            self.resolve(None, f"ERR {error}")
        return 0

    cpdef resolve(self, bytes reply, error=None):
        """The encoded reply, or an error line. Only the first outcome counts."""
        if not self.done_with:
            self.value, self.error = reply, error
            self.settle()

    cdef int settle(self) except -1:
        cdef Pipeline pipeline = self.pipeline
        if self.done_with:
            return 0
        self.done_with = True
        if self.use != JOINED_USE and not time_single(self, ending_waits()):
            self.args = self.written = None
        pipeline.release(self)
        if pipeline.when_keys_free is not None and not pipeline.busy and pipeline.only_batch is None:
            pipeline.coordinator.env.call_later(0, pipeline.when_keys_free)
            pipeline.when_keys_free = None
        self.end_turn()
        pipeline.window = min(pipeline.window + 1, TICKETS_MAX)
        pipeline.blind_window = min(pipeline.blind_window + 1, TICKETS_MAX)
        if self.value is not None:
            pipeline.expect(PyBytes_GET_SIZE(self.value) // max(self.commands, 1))
        if self.then is not None:
            then, reply, self.then, self.value = self.then, self.value, None, None
            then(reply, self.error)
        elif self.error is not None:
            for _ in range(max(self.commands, 1)):
                pipeline.note_error(self.error)
        elif self.use != JOINED_USE and is_error(self):        # a batch counts those of its commands
            pipeline.note_error(self.value[1:-2].decode("utf-8", "surrogateescape"))
        if self.row is not None and is_error(self):
            self.row.failed_calls += 1
        if self.key_use is not None:
            end_key_use(self)
        if self.series is not None:
            self.measure()
        if self.value is not None and PyBytes_GET_SIZE(self.value) > TINY_BUFFER_BYTES and (
                PyBytes_GET_SIZE(self.value) > SMALL_BUFFER_BYTES or len(pipeline.traffic.woken) > FEW_WOKEN):
            self.held, self.value = HeldBytes(self.value), None
        return pipeline.wake()

    def hold_up(self, uint64_t ms):
        """See `keep_quick`."""
        charge_log_write(self, ms)
        time_single(self, NULL)

    cdef int end_turn(self) except -1:
        """Let other large commands start in its place."""
        if self.large_bytes:
            self.pipeline.traffic.large_commands.note_ended(self, self.large_bytes)
            self.large_bytes = 0
        return 0

    cdef int measure(self) except -1:
        cdef str error = None if self.error is None else str(self.error)
        if error is None and self.form == AS_BYTES and self.value and self.value.startswith(b"-"):
            error = self.value[1:].decode("latin-1")
        return self.series.note(monotonic_ns() - self.began_ns, error)

    cdef int write(self, ReplyBuffer out) except -1:
        if self.silent:
            return 0
        if self.error is not None:
            error, own_limit = as_failure(self.error), self.own_limit or self.pipeline.own_limit
            if self.pipeline.cuts and not self.explains and error.is_lost:
                return self.pipeline.cut(error)
            if own_limit is not None and error.code == "TIMEOUT":
                error = with_own_limit(error, own_limit)
            for _ in range(max(self.commands, 1)):
                out.error(error)
            return 0
        if self.form == AS_OK:
            return out.ok()
        cdef bytes value = self.value if self.held is None else bytes(self.held)
        self.value = self.held = None      # a batch may keep this object until its other clients are served
        if self.form == AS_BYTES:
            return out.pass_on(PyBytes_AS_STRING(value), PyBytes_GET_SIZE(value))
        if not self.found:
            return out.null()
        if PyBytes_GET_SIZE(value) <= SMALL_BUFFER_BYTES:
            return out.bulk(PyBytes_AS_STRING(value), PyBytes_GET_SIZE(value))
        out.header(c"$", PyBytes_GET_SIZE(value))
        out.pass_on(PyBytes_AS_STRING(value), PyBytes_GET_SIZE(value))
        return out.raw(b"\r\n", 2)


cdef class Pipeline:
    """`owner` is the connection and `replies` its line of them; `shared` is what all databases share;
    `note_error(text)` counts errors."""

    def __init__(self, Coordinator coordinator, Traffic traffic, owner, ReplyQueue replies, Shared shared,
                 note_error, dict large_values):
        self.coordinator, self.traffic, self.owner = coordinator, traffic, owner
        self.shared, self.note_error = shared, note_error
        self.leased = leased_keyspace(coordinator, shared)
        self.leased.large_values = large_values
        self.replies, self.busy, self.slots, self.gathering = replies, {}, {}, {}
        self.window, self.blind_window = TICKETS_MAX, FIRST_BLIND_WINDOW
        self.written_slot = -1
        self.follow_defaults()

    def follow_defaults(self):
        """The levels and time-outs of the configuration, until the client chooses others."""
        self.own_limit = None
        coordinator = self.coordinator
        self.read_level, self.write_level = coordinator.defaults.read_level, coordinator.defaults.write_level
        self.read_timeout_ms = coordinator.defaults.read_timeout_ms
        self.write_timeout_ms = coordinator.defaults.write_timeout_ms

    def close(self):
        """The connection is gone: nobody waits for these replies."""
        self.closed = True
        if self.owner is not None and (self.busy or self.alone):
            self.former_owner = FormerClient(self.owner.addr, self.owner.name)
        self.owner = None

    def end_step(self, int member):
        """Tell the slow log that a scan has waited for a member since its last step. -1 stands for several,
        or for the request that is ending. If it is this node, the scan has run here."""
        if not self.alone or type(self.replies.first) is not PendingReply:
            return
        cdef PendingReply pending = <PendingReply>self.replies.first
        cdef uint64_t now_ms = self.coordinator.env.monotonic_ms
        if not pending.level or now_ms <= pending.waits.noted_ms:
            return
        cdef uint64_t gap_ms = now_ms - pending.waits.noted_ms
        pending.start_usec += 1000 * gap_ms
        if member != self.coordinator.roster.me:
            if member < 0 and ending_waits() != NULL:
                gap_ms = inherit(&pending.waits, ending_waits(), gap_ms)
            else:
                gap_ms = take_gap(&pending.waits, self.coordinator.env)
            add_wait(&pending.waits, subject_of(FOR_REPLICA, member), gap_ms)
        pending.waits.noted_ms = now_ms

    def trim(self):
        """Free the tables of keys under way if they are empty: a dict keeps its largest size."""
        cdef dict table
        for table in (self.busy, self.slots, self.gathering):
            if not table:
                table.clear()

    def fail_newest(self, error):
        """Answer the command that has just reserved its reply with the exception that its start has raised.
        The connection must neither answer that command nor run it again."""
        (<PendingReply?>self.replies.last).resolve(None, error_line(self.owner.node, error))

    cdef int note_row(self, Command row) except -1:
        """Name the command that has just reserved its reply outside a batch, so that its failure counts."""
        cdef PendingReply pending = <PendingReply?>self.replies.last
        if pending.use != JOINED_USE:
            pending.row = row
            row.failed_calls += pending.done_with and is_error(pending)
        return 0

    cdef int note_large(self, Py_ssize_t size) except -1:
        """A command of so many bytes has just started: see large_commands.py."""
        cdef Reply last = self.replies.last
        if type(last) is PendingReply and not last.done_with:
            (<PendingReply>last).large_bytes += size
            self.traffic.large_commands.note_started(size)
        return 0

    cdef int note_words(self, bint has_timeout) except -1:
        """The command that has just reserved its reply is one of our own, so its client understands errors
        about replicas."""
        cdef PendingReply pending = <PendingReply?>self.replies.last
        pending.explains, pending.own_limit = True, COMMAND_LIMIT if has_timeout else None
        return 0

    def unanswered(self):
        """Return the PendingReplies that have not been written yet."""
        return self.replies.of_kind(PendingReply)

    cdef int cut(self, error) except -1:
        log.info("client %d at %s is disconnected: %s", self.owner.id, self.owner.addr, error)
        self.replies.cut = True
        self.owner.close_after_reply()
        return 0

    cdef bint is_serial(self, bint reading) noexcept:
        """Whether plain commands go the way of all others."""
        return (self.read_level if reading else self.write_level) == SERIAL

    cdef int read_flags(self) except -1:
        """Return the flags for a command that reads. No fallback serves a client that watches keys: its
        transaction would be built on an old value, although its keys have not changed since WATCH."""
        if self.coordinator.defaults.sloppy and self.owner is not None and self.owner.watched:
            return self.flags | STRICT
        return self.flags

    # -- the plain commands -------------------------------------------------------------------

    cdef bint open_leased(self, int database, bint readonly, Access access) except -1:
        """Return whether a read may be tried on `leased`, and make that ready for it."""
        cdef int level = 1 if readonly else self.read_level
        self.coordinator.reads.is_cold = False
        if self.writing or self.alone or (self.is_serial(True) and (
                access != READS_KEY or not serves_serial_plainly(self, database))):
            return False
        self.is_batching = False
        self.leased.open(database, level, self.traffic.steady_ms)
        if access != READS_VERSIONS and self.coordinator.roster.has_one_order(
                database, level, self.write_level, self.flags):
            return self.leased.is_leader(key_of_database(database))
        return access != READS_KEYS and not (self.owner is not None and self.owner.watched)

    cdef void count_lease_read(self) noexcept:
        self.coordinator.reads.begun += 1
        self.coordinator.roster.commands += 1
        self.coordinator.roster.logged_commands += self.leased.leader is not None

    cdef Asked ask_otherwise(self, Asked asked) noexcept:
        """Replace the levels and time-outs while a command that names its own is started. Return those that
        have to be put back."""
        cdef Asked before = Asked(self.read_level, self.write_level, self.read_timeout_ms,
                                  self.write_timeout_ms)
        self.read_level, self.write_level = asked.read_level, asked.write_level
        self.read_timeout_ms, self.write_timeout_ms = asked.read_timeout_ms, asked.write_timeout_ms
        return before

    cdef int get(self, int database, const char* key, Py_ssize_t key_bytes, int level, Form form) except -1:
        """Begin a GET or KV.GET that other nodes have to answer, and return its PlainOutcome.

        `level` 0: that of the connection; 1 where it is READONLY, so that any node will do. If the try on
        `leased` has only lacked a block, this node waits for its own disk."""
        cdef bint is_cold = self.coordinator.reads.is_cold
        cdef PendingReply pending
        cdef bytes stored = stored_bytes(database, key, key_bytes)
        pending = pending_reply(self, form, READ_USE, False)
        if not self.may_read(stored) or not self.take(pending, stored):
            return self.hold_back(stored)
        # The node that is consulted shows no siblings.
        if level or is_cold or form == AS_VERSIONS or not self.coordinator.consulting.ask(
                stored, self.read_level, self.read_timeout_ms, self.read_flags(), pending):
            self.coordinator.read(stored, level or self.read_level, self.read_timeout_ms, pending,
                                  self.read_flags())
        return BEGUN

    cdef int set(self, int database, const char* key, Py_ssize_t key_bytes, const char* value,
                 Py_ssize_t value_bytes, uint64_t deadline_ms, Form form) except -1:
        """Begin a blind write, and return its PlainOutcome. Raises PairTooLarge."""
        cdef bytes stored
        cdef PendingReply pending
        check_pair(key_bytes, value_bytes, self.shared.pair_bytes_max)
        self.expect(value_bytes)
        self.is_batching = False
        stored = stored_bytes(database, key, key_bytes)
        pending = pending_reply(self, form, WRITE_USE, False)
        if not self.take(pending, stored):
            return self.hold_back(stored)
        self.note_write(stored, self.write_level)
        cdef bytes written = PyBytes_FromStringAndSize(value, value_bytes)
        pending.written = written
        if self.is_serial(False):
            self.coordinator.write(stored, written, deadline_ms, False, QUORUM, self.write_timeout_ms,
                                   STRICT | ONCE, pending)
        else:
            self.coordinator.write(stored, written, deadline_ms, False, self.write_level,
                                   self.write_timeout_ms, self.flags, pending)
        return BEGUN

    cdef int note_write(self, bytes stored, int level) except -1:
        if not self.written_slots:
            self.written_ms = self.coordinator.clock.now_ms
        self.recent_slots |= <uint64_t>1 << <unsigned char>PyBytes_AS_STRING(stored)[0]
        self.written_slots |= self.recent_slots
        self.written_levels |= <uint64_t>1 << (level & 63)
        if <unsigned char>PyBytes_AS_STRING(stored)[DATABASE_AT] >= WHOLE:
            self.coordinator.roster.note_write(PyBytes_AS_STRING(stored), level)
        return 0

    def note_flush(self):
        """A flush is a write of all slots, at the connection's level."""
        self.note_write(stored_bytes(0, b"", 0), self.write_level)
        self.written_slots = self.recent_slots = ~<uint64_t>0
        self.has_flushed = True

    # -- all other commands -------------------------------------------------------------------

    cdef Levels levels(self, bint readonly):
        """Return the Levels of a command that names none. READONLY lets any one replica answer. SERIAL at
        one level sends a command through the commit log, so the other level is at least a majority."""
        cdef Levels usual = self.usual
        cdef int read_level = 1 if readonly else self.read_level, write_level = self.write_level
        cdef int flags = self.read_flags()
        if read_level == SERIAL or write_level == SERIAL:
            count = (<Plan>self.coordinator.roster.plans[0]).count
            read_level = read_level if level_codes.is_majority(read_level, count) else SERIAL
            write_level = write_level if level_codes.is_majority(write_level, count) else SERIAL
        if usual is None or not (
                usual.read == read_level and usual.write == write_level and usual.flags == flags
                and usual.read_timeout_ms == self.read_timeout_ms
                and usual.write_timeout_ms == self.write_timeout_ms):
            self.usual = Levels(read_level, write_level, self.read_timeout_ms, self.write_timeout_ms, flags)
        return self.usual

    cpdef PendingReply reserve(self, keys, bint silent=False):
        """Return the PendingReply for a command that reads and writes these stored keys, or None if it has to
        wait. In a whole database nothing runs beside it, so the connection's commands keep their order."""
        if unit_of(keys[0]) >= SLOTS:
            return self.reserve_exclusive(silent)
        cdef PendingReply pending = pending_reply(self, AS_BYTES, SOLE_USE, silent)
        return pending if self.take(pending, tuple(dict.fromkeys(keys))) else None

    cdef PendingReply reserve_ordered(self, tuple keys, bint silent):
        """`reserve` for a transaction across slots that may follow others at once. Its keys differ."""
        cdef PendingReply pending = pending_reply(self, AS_BYTES, ORDERED_USE, silent)
        return pending if self.take(pending, keys) else None

    cpdef PendingReply reserve_exclusive(self, bint silent=False):
        """Return the PendingReply for a command that may use any key, or None while others are in flight.
        Nothing starts before it has ended."""
        if self.replies.count:
            return None
        cdef PendingReply pending = pending_reply(self, AS_BYTES, ALONE_USE, silent)
        self.alone = self.has_started = True
        self.replies.add(pending)
        return pending

    cdef PendingReply reserve_recorded(self, bint silent):
        """The same for a job that is recorded (routing/recording). Others of those may be in flight."""
        if self.replies.count and not (self.recorded and self.replies.count < self.window):
            return None
        cdef PendingReply pending = pending_reply(self, AS_BYTES, ALONE_USE, silent)
        self.alone = self.has_started = True
        self.recorded += 1
        self.replies.add(pending)
        return pending

    cdef bint claim_all(self, PendingReply pending) except -1:
        """Let a command of a batch use any key from now on, if it is the last and all others have ended."""
        cdef list owed = self.unanswered()
        if owed and (owed[-1] is not pending or not all([(<Reply>one).done_with for one in owed[:-1]])):
            return False
        self.exclusive, self.alone = pending.batch, True
        return True

    cdef object open_batch(self, bytes stored):
        """Return the connection's Batch for a stored key if that has not left yet, else None."""
        if not self.gathering:
            return None
        return (self.gathering.get(self.coordinator.roster.wide_scope_of(stored, self.write_level))
                or self.gathering.get(self.coordinator.roster.scope_of(stored)))

    cdef PendingReply join(self, batch, keys, Extent extent, bint silent):
        """Return the PendingReply for a command that runs behind those of a Batch, or None if it has to wait.
        `keys` is a stored key, or a list of them."""
        if extent != OWN_KEYS:
            keys = first_of(keys)
        if self.must_drain():
            return None
        if not self.replies.count and not self.writing and not self.alone and not self.busy:
            self.only_batch = batch
        elif self.replies.count >= self.window:
            return None
        elif batch is not self.only_batch and not self.may_join(batch, keys, extent):
            self.note_conflict()
            return None
        self.batched_left -= self.batched_left != 0
        self.is_batching = self.has_started = True
        cdef PendingReply pending = pending_reply(self, AS_BYTES, JOINED_USE, silent)
        pending.batch, pending.keys = batch, keys
        self.coordinator.roster.commands += 1
        self.coordinator.roster.count_logged(first_of(keys), True)
        if self.only_batch is None:
            self.enter_keys(pending)
        if extent == OWN_SLOT:
            self.slots[unit_of(first_of(keys))] = batch
        elif extent == ANY_KEY:
            self.exclusive, self.alone = batch, True
        self.writing += 1
        self.replies.add(pending)
        return pending

    cdef bint extend(self, PendingReply pending) except -1:
        """Return whether the next command may share a PendingReply of its whole database, and count it. That
        has to be the connection's last reply, and not to be timed or counted for its keys."""
        if pending is not self.replies.last or pending.series is not None or pending.key_use is not None or (
                pending.after is not None and pending.after.size) or pending.commands >= self.window:
            return False
        self.coordinator.roster.commands += 1
        self.coordinator.roster.logged_commands += 1
        self.has_started = True
        return True

    cdef PendingReply split(self, PendingReply pending, int commands, Py_ssize_t text_bytes):
        """Return a new PendingReply for the first commands of a shared one, which keeps the rest."""
        cdef PendingReply first = pending_reply(self, AS_BYTES, JOINED_USE, False)
        first.batch, first.keys, first.traits = pending.batch, pending.keys, pending.traits
        first.commands, first.text_bytes = commands, text_bytes
        first.waits, first.start_usec, first.level = pending.waits, pending.start_usec, pending.level
        pending.commands, pending.text_bytes = pending.commands - commands, pending.text_bytes - text_bytes
        self.writing += 1
        self.replies.insert(first, pending)
        return first

    cdef int enter_keys(self, PendingReply pending) except -1:
        if type(pending.keys) is bytes:
            self.busy[pending.keys] = pending.batch
        else:
            for key in <list>pending.keys:
                self.busy[key] = pending.batch
        return 0

    cdef int enter_only_batch(self) except -1:
        """Most pipelines are one batch, so its keys are entered only when another command asks for one."""
        if self.only_batch is not None:
            self.only_batch = None
            for pending in self.replies.of_kind(PendingReply):
                if (<PendingReply>pending).batch is not None:
                    self.enter_keys(pending)
        return 0

    cdef bint may_join(self, batch, keys, Extent extent) except -1:
        cdef int unit = unit_of(first_of(keys))
        if self.alone and self.exclusive is not batch:
            return False
        self.enter_only_batch()
        if self.slots and self.slots.get(unit, batch) is not batch:
            return False
        if type(keys) is bytes:
            if self.busy.get(keys, batch) is not batch:
                return False
        else:
            for key in <list>keys:
                if self.busy.get(key, batch) is not batch:
                    return False
        if extent == OWN_KEYS or self.alone:
            return True
        if extent == ANY_KEY:
            return self.is_all_in(batch)
        for key, holder in self.busy.items():
            if holder is not batch and unit_of(key) == unit:
                return False
        return True

    cdef bint is_all_in(self, batch) except -1:
        """Return whether every reply that the connection owes belongs to a Batch."""
        cdef Reply reply = self.replies.first
        while type(reply) is PendingReply and (<PendingReply>reply).batch is batch:
            reply = reply.later
        return reply is None

    # -- bytes under way ----------------------------------------------------------------------

    cdef int expect(self, Py_ssize_t value_bytes) noexcept:
        """Narrow the windows to as many values of this size as may be under way."""
        if value_bytes > window_bytes // TICKETS_MAX:
            self.window = min(self.window, max(1, window_bytes // value_bytes))
            self.blind_window = min(self.blind_window, self.window)
        return 0

    cdef bint may_read(self, bytes stored) except -1:
        """Return whether one more GET may start, after `window` has been fitted to its value."""
        cdef Row row
        cdef int found = PENDING
        if self.replies.count < UNCHECKED_READS:
            return True
        if self.coordinator.roster.plan_of(PyBytes_AS_STRING(stored)).mine >= 0:
            try:
                found = self.shared.store.read(PyBytes_AS_STRING(stored), <uint32_t>len(stored), &row)
            except StoreError:
                pass                       # other replicas may be able to read it
        if found == FOUND:
            self.expect(row.value_bytes)
        return found != PENDING or self.replies.count < self.blind_window

    # -- keys under way -----------------------------------------------------------------------

    cdef PlainOutcome hold_back(self, bytes stored) except *:
        """Say what a plain command does whose key is in use."""
        return HELD_BACK if self.open_batch(stored) is None else MUST_JOIN

    cdef int take(self, PendingReply pending, object key) except -1:
        """Stand in the line, if nothing under way is in the way."""
        if self.must_drain() or self.alone or self.replies.count >= self.window:
            return 0
        self.enter_only_batch()
        if pending.use == SOLE_USE:
            for one in key:
                if one in self.busy or is_reserved(self, one):
                    return self.note_conflict()
            for one in key:
                self.busy[one] = SOLE_USE
        elif pending.use == ORDERED_USE:
            for one in key:
                uses = self.busy.get(one, ORDERED_USE)
                if type(uses) is not int or uses < ORDERED_USE or is_reserved(self, one):
                    return self.note_conflict()
            for one in key:
                self.busy[one] = self.busy.get(one, SOLE_USE) + 1
        elif is_reserved(self, key):
            return self.open_batch(key) is None and self.note_conflict()
        else:
            uses = self.busy.get(key)
            if uses is None:
                self.busy[key] = pending.use
            elif type(uses) is not int:
                return self.open_batch(key) is None and self.note_conflict()
            elif pending.use == READ_USE and uses < WRITE_USE:
                self.busy[key] = uses + READ_USE
            elif pending.use == WRITE_USE and WRITE_USE <= uses < SOLE_USE:
                self.busy[key] = uses + WRITE_USE
                pending.follows_id = last_write_of(self.replies, key)
            else:
                return self.note_conflict()
        pending.keys = key
        self.has_started = True
        self.coordinator.roster.commands += 1
        if key and (pending.use >= SOLE_USE or not self.coordinator.roster.farthest_ms):
            self.coordinator.roster.count_logged(first_of(key), False)
        self.writing += pending.use != READ_USE
        self.replies.add(pending)
        return 1

    cdef bint note_conflict(self) noexcept:
        """A command has to wait for an earlier one of its key. Return False.

        Without draining, two keys could take turns at waiting for each other's batch. A write at ONE stays
        plain in a cluster with distant nodes, since its batch might travel to one of them."""
        self.is_draining = True
        if self.write_level != 1 or not self.coordinator.roster.farthest_ms:
            self.batched_left = TICKETS_MAX
        return False

    cdef bint must_drain(self) noexcept:
        self.is_draining &= self.replies.count != 0
        return self.is_draining

    cdef int release(self, PendingReply pending) except -1:
        """Free what a command has reserved. In a spread database, those of one batch, partition and
        connection end together."""
        if pending.use == ALONE_USE:
            self.recorded -= self.recorded != 0
            self.alone = self.recorded != 0
            return 0
        self.writing -= pending.use != READ_USE
        if pending.use == JOINED_USE:
            if self.exclusive is pending.batch and not self.writing:
                self.exclusive, self.alone = None, False
            if self.slots and self.slots.get(unit_of(first_of(pending.keys))) is pending.batch:
                del self.slots[unit_of(first_of(pending.keys))]
            pending.batch = None
            if self.only_batch is not None:
                self.only_batch = self.only_batch if self.writing else None
                return 0
        if pending.use == SOLE_USE or pending.use == JOINED_USE:
            if type(pending.keys) is bytes:
                self.busy.pop(pending.keys, None)
            else:
                for key in pending.keys:
                    self.busy.pop(key, None)
            return 0
        if pending.use == ORDERED_USE:
            for key in pending.keys:
                if (uses := self.busy.pop(key, ORDERED_USE)) > ORDERED_USE:
                    self.busy[key] = uses - 1
            return 0
        uses = self.busy.get(pending.keys, 0) - pending.use
        if uses > 0:
            self.busy[pending.keys] = uses
        else:
            self.busy.pop(pending.keys, None)
        return 0

    # -- replies ------------------------------------------------------------------------------

    cdef int wake(self) except -1:
        if self.replies.woken or self.closed:
            return 0
        if self.replies.head_is_done():
            self.replies.woken = True
            self.traffic.woken.append(self.owner)
        return 0

    cdef int measure(self, Meter meter, Command row, uint64_t nsec, str error, bint readonly) except -1:
        """Count the command that has just run for `nsec`: now, or when its PendingReply ends."""
        cdef CommandMeter command = meter.of(row, row.number)
        cdef Reply last = self.replies.last
        cdef PendingReply pending = <PendingReply>last if type(last) is PendingReply else None
        cdef int level = self.write_level if command.writes else 1 if readonly else self.read_level
        if self.named_level:
            level = self.named_level
        if pending is None or pending.series is not None:
            return command.at(level if row.first_key or row.movable_keys else NO_LEVEL).note(nsec, error)
        pending.series, pending.began_ns = command.at(level), self.traffic.turn_ns - nsec
        return pending.measure() if pending.done_with else 0

    cdef int count_read(self, bytes stored, bint found) except -1:
        add_lookups(&self.shared.lookups, found, 1)
        if self.shared.is_cache[<unsigned char>PyBytes_AS_STRING(stored)[DATABASE_AT]] and not self.no_touch:
            add_lookups(&self.shared.cache_lookups, found, 1)
        return 0


cdef bint serves_serial_plainly(Pipeline pipeline, int database) noexcept:
    """Return whether GET and SET at SERIAL need the commit log only where they meet another write."""
    cdef Coordinator coordinator = pipeline.coordinator
    return database < WHOLE and coordinator.leases.holder.wanted


cdef inline ReplyBuffer begin_encoding(Pipeline pipeline):
    """Return an empty buffer in the connection's protocol, which is good until the next call."""
    scratch.truncate(0)
    scratch.resp3 = pipeline.replies.out.resp3
    return scratch


cdef inline bint is_error(PendingReply pending) except -1:
    return pending.error is not None or (
        pending.form == AS_BYTES and pending.value is not None and pending.value.startswith(b"-"))


cdef inline PendingReply pending_reply(Pipeline pipeline, int form, uint64_t use, bint silent):
    cdef PendingReply pending = PendingReply.__new__(PendingReply)
    pending.pipeline, pending.form, pending.use, pending.silent = pipeline, form, use, silent
    return pending


cdef bytes stored_bytes(int database, const char* key, Py_ssize_t key_bytes):
    """The stored key of a key of at most KEY_BYTES_MAX bytes."""
    cdef bytes stored = PyBytes_FromStringAndSize(NULL, PREFIX_BYTES + key_bytes)
    encode_key(<unsigned char*>PyBytes_AS_STRING(stored), database, <const unsigned char*>key,
               <uint32_t>key_bytes)
    return stored


cdef uint64_t last_write_of(ReplyQueue replies, bytes stored) except? 0:
    """The number of its request."""
    cdef Reply reply = replies.last
    while reply is not None:
        if type(reply) is PendingReply and (<PendingReply>reply).use == WRITE_USE and (
                (<PendingReply>reply).keys == stored):
            return (<PendingReply>reply).write_id
        reply = None if reply.earlier == NULL else <Reply>reply.earlier
    return 0


cdef inline bint is_reserved(Pipeline pipeline, bytes stored) except -1:
    """Whether a script under way may use this key without having named it."""
    return len(pipeline.slots) != 0 and unit_of(stored) in pipeline.slots
