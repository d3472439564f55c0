"""One command or transaction with all that its coordinator has to know, in memory and between nodes."""

import logging

from cluster.atomic.execution cimport Levels
from cluster.bus.wire import BadFrame
from cluster.bus.wire cimport RESP3, STRICT
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys import slot_of
from cluster.placement.keys cimport PREFIX_BYTES, stored_key
from cluster.quorum import levels
from libc.stdint cimport int64_t
from resp_kv.commands.connections.transactions import selected
from resp_kv.commands.reply_limit import check_reply, run_within_limit
from resp_kv.commands.scripts.eval import scripts_of
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError
from resp_kv.routing.execute.command_keys import SORTS, WALKS
from resp_kv.routing.execute.command_keys cimport locked_by, named_by, reads_together
from resp_kv.routing.execute.executor cimport (
    DB, NUMBERS, OF_MANY, READ_LEVEL, READ_TIMEOUT_MS, TRANSACTION, WATCHED, check_row, decoded_lines)
from resp_kv.resp.encoding cimport text_bytes_in, write_command
from resp_kv.resp.numbers cimport write_number
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.resp.sizes import is_short
from resp_kv.resp.values import NO_REPLY, NULL_ARRAY, OK

cdef int SERIAL = levels.SERIAL
log = logging.getLogger("resp_kv.routing.execute.job")

cdef enum:
    BATCH = 64                           # among the flags of its frame: see Job.is_batch
    BATCH_REPLY_BYTES_MAX = 8 << 20

NOBODY = -1, 0
BATCH_TOO_LARGE = "ERR the replies of these commands are too large to go together; nothing was done"
TOO_LONG = ("ERR on a cluster a script is ended when it has run for longer than both busy-reply-threshold "
            "and write-request-timeout; nothing was done")
BLIND = frozenset(("del", "unlink", "mset", "setex", "psetex"))
# What these do depends on what is there, so two sides of a split cannot both run them.
DECIDING = frozenset(("setnx", "msetnx", "hsetnx", "renamenx", "delex", "delifeq", "watch"))
SET_CONDITIONS = frozenset((b"NX", b"XX", b"IFEQ", b"IFNE", b"IFDEQ", b"IFDNE"))
FIELD_CONDITIONS = frozenset((b"FNX", b"FXX"))
CONDITIONS = SET_CONDITIONS | {b"GET", b"KEEPTTL"}


cdef class Job:
    """One command or transaction with all that its coordinator has to know."""

    guest_class = CommandContext
    gathers = False                      # whether it does with large collections as they can be put together

    def __init__(self, row, args, db, resp, home, job_levels):
        self.row, self.args, self.db, self.resp, self.home = row, args, db, resp, home
        self.levels = job_levels
        self.watched, self.messages, self.taker = {}, [], NOBODY

    def like(self, args):
        """Another command of the same client."""
        return Job(self.home.node.commands[args[0].lower()], args, self.db, self.resp, self.home, self.levels)

    cpdef prepare(self, node):
        """Find the stored keys that it locks."""
        if self.stored is not None:
            return
        if self.queued is None:
            self.stored = locked_by(self.row, named_by(node.keyspaces, self.db, self.row, self.args))
        else:
            self.stored = self.named(node.keyspaces)[0]

    cdef bint needs_coordinator(self) except -1:
        """Whether it writes, or has to see all of a transaction or nothing. WATCH goes there, too: a version
        that only some replicas have applied could be newer than what the client reads next."""
        if self.queued is not None:
            return True
        return (self.row.is_write or self.row.at_coordinator or self.must_lock or self.is_serial()
                or self.row.name == "watch" or reads_together(self.row, self.stored))

    def named(self, keyspaces):
        """(its stored keys, the database behind it, [those of each command, ...]). Raises ValueError."""
        db, named = self.db, []
        for row, args in self.commands():
            db = database_after(row, args, db, keyspaces)
            named.append(named_by(keyspaces, db, row, args))
        watched = [stored_key(keyspaces[index].database, key) for index, key in self.watched]
        return [*watched, *[key for own in named for key in own]], db, named

    cdef bint is_walk(self) except -1:
        return self.queued is None and self.row.name in WALKS

    cdef bint is_blind(self) except -1:
        """Whether it replaces whatever is there, like a plain SET: then any replica may coordinate it, since
        it may meet others of its kind anyway. (How many keys a DEL finds is not exact then.)"""
        if self.row is None or self.queued is not None or self.is_serial():
            return self.replaces
        if self.row.name != "set":
            return self.row.name in BLIND
        return len(self.args) == 3 or CONDITIONS.isdisjoint([word.upper() for word in self.args[3:]])

    cdef list reads(self, bint is_logged):
        """The keys that it will certainly ask for. (An empty one stands for a whole database: command_keys.pyx)"""
        if self.stored is None or (not is_logged and self.is_blind()):
            return []
        return [key for key in self.stored if len(key) > PREFIX_BYTES]

    cdef bint is_serial(self) except -1:
        """Whether it goes through the commit log even if it is a plain read or write."""
        return self.levels.read == SERIAL or self.levels.write == SERIAL

    cdef bint may_merge(self) except -1:
        """Return whether fallbacks may serve it, since its effects merge with those of another side."""
        cdef Command row
        if self.is_transaction or self.watched or self.levels.flags & STRICT or self.is_serial():
            return False
        for row, args in self.commands():
            if row.name in DECIDING or row.group == "scripting" or (row.name == "set" and len(args) > 3 and (
                    not SET_CONDITIONS.isdisjoint([word.upper() for word in args[3:]]))):
                return False
            if row.name == "hsetex" and not FIELD_CONDITIONS.isdisjoint([word.upper() for word in args[2:]]):
                return False
        return True

    cdef int level(self) except -1:
        """Return the level that decides where it runs, and through which commit log."""
        if self.is_serial():
            return SERIAL
        if self.queued is not None or self.row.is_write or self.row.name == "watch":
            return self.levels.write
        return self.levels.read

    cpdef list commands(self):
        return [(self.row, self.args)] if self.queued is None else self.queued

    cpdef int flags(self) except -1:
        """What its coordinator has to know: the protocol's version, and sloppy or not."""
        return ((RESP3 if self.resp == 3 else 0) | (BATCH if self.is_batch else 0)
                | (STRICT if self.is_transaction else 0) | self.levels.flags)

    cdef object run(self, node, view):
        """The reply value. Raises NeedsDisk while something has to be read."""
        if self.instant is not None and self.instant.is_given_up:
            raise StoreError(TOO_LONG)
        cdef CommandContext guest = self.guest_class(node, view, self.db, self.resp, self.home, self.user)
        if self.instant is None:
            self.instant = FixedTimeAndSeed(node, self.levels.write_timeout_ms)
        guest.instant, channels = self.instant, node.channels
        channels.held = self.messages = []
        try:
            return self.run_for(guest, view)
        except (NeedsDisk, StoreError):
            raise
        except CommandError as error:
            if self.queued is not None or self.row.group != "scripting":      # Redis undoes no script
                self.messages = []
                view.begin()
            return error.with_traceback(None)
        except Exception:
            # A bug ends this command and nothing else: its keys must be let go.
            name = "exec" if self.row is None or self.queued is not None else self.row.name
            log.exception("command %s failed", name)
            self.messages = []
            view.begin()
            return CommandError(f"ERR internal error while running '{name}', see the log of its coordinator; "
                                "nothing was done")
        finally:
            channels.held = None
            if self.instant.is_given_up:
                raise StoreError(TOO_LONG)

    cpdef object run_for(self, CommandContext guest, view):
        if self.queued is not None:
            return self.run_transaction(guest)
        if self.row.name == "watch":       # the node of its client notes the dots
            guest.keyspace.need(self.args[1:])
            return [b" ".join(dot_words(guest.keyspace.dot(key))) for key in self.args[1:]]
        reply = guest.run(self.row, self.args)
        return reply if is_short(reply) else check_reply(guest, self.row, reply)

    def run_transaction(self, CommandContext guest):
        keyspaces = guest.node.keyspaces
        for db, key in self.watched:
            keyspaces[db].need([key])
        if any([keyspaces[db].dot(key) != dot for (db, key), dot in self.watched.items()]):
            return NULL_ARRAY
        need_all(self, keyspaces)
        if self.is_batch:
            replies = self.run_batch(guest)
        else:
            replies = run_within_limit(guest, self.queued, lambda row, args: guest.call(row, args))
        return [OK if reply is NO_REPLY else reply for reply in replies]

    def run_batch(self, CommandContext guest):
        """The commands of a pipeline. Each has max-reply-bytes to itself."""
        cdef list replies = []
        cdef Py_ssize_t reply_bytes = 0
        for row, args in self.queued:
            reply = guest.call(row, args)
            try:
                replies.append(reply if is_short(reply) else check_reply(guest, row, reply))
            except CommandError as refusal:
                replies.append(refusal.with_traceback(None))
            reply_bytes += text_bytes_in(replies[-1])
            if reply_bytes > BATCH_REPLY_BYTES_MAX:
                raise StoreError(BATCH_TOO_LARGE)
        return replies

    # -- in parts -----------------------------------------------------------------------------

    def by_slot(self):
        """A Job for each slot. MGET asks once for a key that it names several times."""
        step = 2 if self.row.name == "mset" else 1
        groups = {}
        words = list(dict.fromkeys(self.args[1:])) if self.row.name == "mget" else self.args[1:]
        for at in range(0, len(words), step):
            groups.setdefault(slot_of(words[at]), [self.args[0]]).extend(words[at:at + step])
        return [Job(self.row, part, self.db, self.resp, self.home, self.levels) for part in groups.values()]

    def check_pairs(self):
        """MSET stores all pairs or none of them as far as their sizes go."""
        if len(self.args) % 2 == 0:
            raise CommandError("ERR wrong number of arguments for 'mset' command")
        for key, value in zip(self.args[1::2], self.args[2::2], strict=True):
            self.home.keyspace.check_size(len(key), len(value))

    # -- on the wire: see docs/wire-format.md -------------------------------------------------

    cpdef bytes encoded(self):
        """A line of numbers, then the watched dots, then the commands."""
        cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
        cdef Command row
        cdef int64_t[NUMBERS] numbers = [self.db, self.levels.read, self.levels.read_timeout_ms,
                                         (self.queued is not None) + self.of_many, len(self.watched)]
        cdef char[24] digits
        cdef int64_t number
        cdef bytes user = self.user_to_send()
        out.header(b"*", NUMBERS + (user is not None))
        for number in numbers:
            out.bulk(digits, write_number(digits, number))
        if user is not None:
            out.bulk(user, len(user))
        for (db, key), dot in self.watched.items():
            write_command(out, [b"%d" % db, key, *dot_words(dot)])
        for row, args in self.commands():
            is_script = row.group == "scripting" and self.home is not None
            write_command(out, scripts_of(self.home.node).spelled_out(args) if is_script else args)
        return out.start[:out.size]

    cdef bytes user_to_send(self):
        """None where its coordinator need not know."""
        if self.home is not None and self.home.restricted and any(
                [acts_for_a_user(row) for row, _ in self.commands()]):
            return self.home.user.to_send
        return None


def acts_for_a_user(row):
    """Whether it may touch keys that it does not name: their coordinator has to know whose command it is."""
    return row.group == "scripting" or row.name in SORTS


def together(jobs, home):
    """One for the commands of several jobs of one unit, those of transactions as well: they run one after the
    other, and its reply is an array of theirs. `home`: their client, None if there are more."""
    cdef Job one, first = jobs[0]
    job = Job(None, None, first.db, first.resp, home, first.levels)
    job.queued = [command for one in jobs for command in one.commands()]
    job.is_transaction = any([one.is_transaction for one in jobs])
    job.is_batch, job.replaces = True, all([one.is_blind() for one in jobs])
    job.stored = list(dict.fromkeys([key for one in jobs for key in one.stored]))
    return job


def dot_words(dot):
    return [b"nothing"] if dot is None else [b"%d" % int(n) for n in dot]


def dot_of(words):
    if words == [b"nothing"]:
        return None
    hlc, actor, annotation, expired = map(int, words)
    return hlc, actor, annotation, bool(expired)


cpdef Job decoded_job(node, bytes body, dict header):
    """What `Job.encoded` made. Raises CommandError for commands that this version does not have or run for
    others, BadFrame for what no node sends."""
    cdef int64_t[NUMBERS] numbers
    cdef list lines = decoded_lines(body, numbers), commands = []
    cdef int flags = header["flags"], transaction = numbers[TRANSACTION], watched = numbers[WATCHED]
    cdef int now = numbers[DB]
    keyspaces = node.keyspaces
    if now >= len(keyspaces):
        raise CommandError("ERR the coordinator of this key has fewer databases (directive databases)")
    for words in lines[1 + watched:]:
        row = known_row(words)
        now = database_after(row, words, now, keyspaces)
        check_row(row, words, transaction, keyspaces[now])
        commands.append((row, words))
    row, args = (None, None) if transaction else commands[0]
    job = Job(row, args, numbers[DB], 3 if flags & RESP3 else 2, None, Levels(
        numbers[READ_LEVEL], header["level"], numbers[READ_TIMEOUT_MS], header["timeout_ms"], flags & STRICT))
    if len(lines[0]) > NUMBERS:
        job.user = node.users.sent(lines[0][NUMBERS])
    if transaction:
        job.queued, job.of_many, job.is_batch = commands, transaction == OF_MANY, flags & BATCH != 0
        try:
            job.watched = {(int(words[0]), words[1]): dot_of(words[2:]) for words in lines[1:1 + watched]}
        except (ValueError, IndexError):
            raise BadFrame("a damaged command") from None
        if not all([0 <= db < len(keyspaces) for db, _ in job.watched]):
            raise BadFrame("a damaged command")
    return job


cpdef Command known_row(words):
    """Raises CommandError."""
    cdef Command row = row_of(words)
    if row is None:
        raise CommandError("ERR the coordinator of this key runs a version that does not know "
                           f"'{words[0].decode(errors='replace')}'; nothing was done")
    return row


cdef int database_after(Command row, args, int db, keyspaces) except -1:
    return db if row.first_key else selected(row, args, db, len(keyspaces))


def need_all(Job job, keyspaces):
    """Ask for every key of a transaction at once."""
    cdef Command row
    db, missing = job.db, False
    for row, args in job.queued:
        db = database_after(row, args, db, keyspaces)
        try:
            keyspaces[db].need(row.keys_of(args))
        except NeedsDisk:
            missing = True
    if missing:
        raise NeedsDisk
