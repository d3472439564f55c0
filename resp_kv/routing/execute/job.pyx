"""A command or a transaction, with all that the leader of its keys has to know to run it.

Most commands travel in batches instead, whose job is in batch_job.pyx.
"""

import logging
from contextlib import nullcontext

from cluster.bus.wire cimport RESP3, STRICT
from cluster.placement.keys cimport PREFIX_BYTES, stored_key
from cluster.storage.shared cimport Lookups, Shared
from libc.stdint cimport int64_t
from posix.strings cimport strcasecmp
from resp_kv.commands.hot_keys.counter cimport KeyCounter
from resp_kv.commands.messages.report cimport begin_report
from resp_kv.commands.row cimport (
    BLIND, BY_SHA, CONDITIONAL, DECIDES, FLUSH, ONE_KEY, SCRIPT, SORT, VERSIONED, WATCH)
from resp_kv.resp.encoding cimport write_command
from resp_kv.resp.numbers cimport write_number
from resp_kv.routing.access cimport OVERWRITES, READS_KEY, READS_KEYS, READS_VERSIONS, UPDATES
from resp_kv.routing.blocking.at_leader.wakeups cimport begin_run
from resp_kv.routing.execute.command_keys cimport has_pattern, locked_by, named_by

from cluster.atomic.seen_writes import check_can_log
from cluster.errors import DamagedStore, NeedsDisk, StoreError, WrongType
from cluster.quorum import levels
from cluster.quorum.failure import Cause, Failure, refusal
from resp_kv.commands.connections.transactions import selected
from resp_kv.commands.full_disk import may_add
from resp_kv.commands.keys.scanning import PAGE_KEYS
from resp_kv.commands.library_quorum import CHANGING_FUNCTIONS
from resp_kv.commands.reply_limit import check_reply, run_within_limit
from resp_kv.commands.routes import PUBLISHING
from resp_kv.commands.scripts.drafts import draft_functions
from resp_kv.errors import CommandError, ScriptKilled
from resp_kv.messages.events import misses_among
from resp_kv.resp.sizes import is_short
from resp_kv.resp.values import NO_REPLY, NULL_ARRAY, OK
from resp_kv.routing.execute.watching import are_unchanged, dot_words, watch

cdef int SERIAL = levels.SERIAL
log = logging.getLogger(__name__)

NOBODY = -1, 0
OF_ALL_KEYS = frozenset(("keys", "dbsize"))
PAGES_MAX = 16                     # that such a command reads in one run
CONDITIONS = {"hsetex": frozenset((b"FNX", b"FXX")), "msetex": frozenset((b"NX", b"XX"))}
cdef dict NOTHING_WATCHED = {}


cdef class Job:
    """A subclass may run in another `context_class`, and may put large collections together without their
    lock if it `gathers`."""

    context_class = CommandContext
    gathers = False
    claims_keys = False                    # see Task

    def __init__(self, row, args, db, resp, home, job_levels):
        self.begin(row, args, db, resp, home, job_levels)

    cdef int begin(self, Command row, list args, int db, int resp, home, Levels job_levels) except -1:
        self.row, self.args, self.db, self.resp, self.home = row, args, db, resp, home
        self.levels, self.watched, self.taker = job_levels, NOTHING_WATCHED, NOBODY
        self.no_touch = home is not None and home.no_touch
        return 0

    def like(self, args):
        """Return the Job for another command of the same client."""
        return Job(self.home.node.commands[args[0].lower()], args, self.db, self.resp, self.home, self.levels)

    cpdef list commands(self):
        return [(self.row, self.args)] if self.queued is None else self.queued

    def senders(self):
        """Return [(client, [(row, args), ...]), ...] for its commands and transactions, in their order. Only
        the node of its clients can tell. The client is None for the node's own work."""
        return [(self.home, self.commands())] if self.batch is None else self.batch.senders()

    def commands_at(self, positions):
        """Return {position: (client, row, args)} for those of its commands whose positions are given."""
        if self.batch is not None:
            return self.batch.commands_at(positions)
        return {at: (self.home, *command) for at, command in enumerate(self.commands()) if at in positions}

    # -- its keys -----------------------------------------------------------------------------

    cpdef prepare(self, node):
        """Find the stored keys that it locks."""
        if self.stored is not None:
            return
        if self.queued is None:
            self.stored = locked_by(self.row, named_by(node.keyspaces, self.db, self.row, self.args))
        else:
            self.stored = self.named(node.keyspaces)[0]

    def named(self, keyspaces):
        """(its stored keys, the database behind it, [those of each command, ...]). Raises ValueError."""
        db, named = self.db, []
        for row, args in self.commands():
            db = database_after(row, args, db, keyspaces)
            named.append(named_by(keyspaces, db, row, args))
        watched = [stored_key(keyspaces[index].database, key) for index, key in self.watched]
        return [*watched, *[key for own in named for key in own]], db, named

    cdef list reads(self, bint is_logged):
        """Return the keys that it will certainly ask for. The empty key stands for a whole database."""
        cdef bytes key
        if self.stored is None or (self.row is not None and self.is_blind() and (
                not is_logged or only_overwrites(self.row, self.args))):
            return []
        return [key for key in self.stored if len(key) > PREFIX_BYTES]

    cdef list further_reads(self, node):
        """Return the keys that it may ask for beside those, once it has had to wait for one."""
        return []

    def named_keys(self, node):
        """Return the stored keys that it will read or overwrite, as far as its commands name them."""
        return [key for key in self.stored if len(key) > PREFIX_BYTES]

    def holder_age_hlc(self):
        """Answer for Task.holder_age_hlc."""
        return 0

    def ends_transaction(self):
        """Answer for Task.ends_transaction."""
        return False

    def joins_keys(self):
        """Answer for Task.joins_keys."""
        return self.row is None or self.row.route != ONE_KEY

    def passes_pins(self):
        """Answer for Task.passes_pins."""
        return False

    def is_plain_write(self):
        """Answer for Task.is_plain_write."""
        return self.is_blind()

    def own_receipts(self, roster):
        """Return the stored keys of the receipts that its run may read."""
        return []

    cpdef int unpack(self, node, Roster roster) except -1:
        """Complete `stored` at the node that runs it. Raises BadFrame, CommandError."""
        return 0

    # -- where it may run ---------------------------------------------------------------------

    cdef Access access(self) except *:
        """WATCH counts as a read of several keys: a version that only some replicas have applied could be
        newer than what the client reads next."""
        if self.row is None or self.row.is_write:
            return OVERWRITES if self.is_blind() else UPDATES
        if (self.row.at_coordinator or self.must_lock or self.row.route == WATCH or self.row.route == SCRIPT
                or len(self.stored) > 1 or (self.row.route == SORT and has_pattern(self.args))):
            return READS_KEYS
        return READS_VERSIONS if self.row.route == VERSIONED else READS_KEY

    cdef bint is_single(self) except -1:
        """Return whether it is one command."""
        return self.row is not None

    cdef bint is_read(self) except -1:
        return not (self.row is None or self.row.is_write or self.row.route == WATCH)

    def may_read_anywhere(self):
        """Return whether it is a client's read that any replica can answer at ONE. A client that watches keys
        must not see less than WATCH did, and the node's own jobs rely on their coordinator."""
        if self.needs_coordinator or self.levels.read != 1 or self.has_effects():
            return False
        if self.batch is not None:
            return not self.batch.has_watching_client()
        return self.is_read() and not self.row.at_coordinator and self.home is not None and (
            not self.home.watched)

    cdef bint may_run_script(self) except -1:
        cdef Command row
        for row, _ in self.commands():
            if row.route == SCRIPT:
                return True
        return False

    def script_digests(self):
        """Return the SHA-1s that its EVALSHAs name."""
        return [args[1] for row, args in self.commands() if (<Command>row).traits & BY_SHA]

    cdef bint has_effects(self) except -1:
        """Return whether it may write or publish, so that it must not run twice."""
        cdef Command row
        for row, _ in self.commands():
            if may_have_effects(row):
                return True
        return False

    cdef bint is_blind(self) except -1:
        """Return whether it replaces whatever is there, like a plain SET, so that any replica may coordinate
        it. The number of keys that a DEL finds is not exact then."""
        if self.row is None or self.is_serial():
            return self.is_all_blind
        return traits_of(self.row, self.args) & BLIND

    def only_overwrites(self):
        """Return whether it writes, and needs to know nothing of what its keys hold."""
        return not self.watched and self.has_effects() and all(
            [only_overwrites(row, args) for row, args in self.commands()])

    def is_upkeep(self):
        """Return whether its last run has made only writes that Redis allows at its maxmemory."""
        cdef list writes = [row for row, _ in self.commands() if row.is_write]
        return bool(writes) and not (may_add(writes) or self.instant is None or self.instant.has_added)

    cdef bint is_serial(self) except -1:
        """Return whether it goes through the commit log even if it is a plain read or write."""
        return self.levels.read == SERIAL or self.levels.write == SERIAL

    cdef bint may_merge(self) except -1:
        """Return whether fallbacks may serve it, since its effects merge with those of another side."""
        if self.is_transaction or self.watched or self.levels.flags & STRICT or self.is_serial():
            return False
        return not any([traits_of(row, args) & DECIDES for row, args in self.commands()])

    cdef int level(self) except -1:
        """Return the level that decides where it runs, and through which commit log."""
        if self.is_serial():
            return SERIAL
        return self.levels.read if self.is_read() else self.levels.write

    # -- running ------------------------------------------------------------------------------

    cdef object run(self, node, View view):
        """Return the reply value. Raises NeedsDisk while something has to be read, and StoreError."""
        cdef CommandContext context = (CommandContext.__new__(CommandContext) if type(self) is Job
                                       else self.context_class.__new__(self.context_class))
        if self.instant is None:
            self.instant = RunConditions.__new__(RunConditions)
            self.instant.node = node
        context.instant = self.instant
        context.prepare(node, view, self.db, self.resp, self.home, self.user)
        context.no_touch = self.no_touch
        self.instant.has_added, self.instant.may_leave_slot = False, self.may_leave_slot
        self.instant.draws, channels = 0, node.channels
        channels.held = self.messages = []
        self.instant.fault, self.instant.scripts = None, 0
        self.wakeups = begin_run(self.wakeups, node, view)
        context.report = self.report = begin_report(node, view.leader is not None)
        cdef Shared shared = view.source.shared
        cdef Lookups lookups = shared.lookups, cache_lookups = shared.cache_lookups
        cdef bint is_repeated = False
        try:
            reply = self.run_for(context, view)
            if self.wakeups is not None:
                self.wakeups.after_command()
            return reply
        except ScriptKilled as killed:     # all that the run has written is dropped, and the rest runs again
            self.instant.note_kill(killed.text)
            view.begin()
            return self.run(node, view)
        except NeedsDisk:
            is_repeated = True
            raise
        except StoreError as error:
            if not (self.messages and self.row is not None and isinstance(error, WrongType)):
                raise
            self.messages = misses_among(self.messages)    # they are sent only with a reply
            view.begin()
            return CommandError(error.text)
        except CommandError as error:
            if self.row is None or self.row.route != SCRIPT:        # Redis undoes no script
                self.messages = misses_among(self.messages) if self.messages and self.row is not None else []
                view.begin()
            elif self.wakeups is not None:
                self.wakeups.after_command()
            return error.with_traceback(None)
        except Exception:
            # A bug ends this command and nothing else: its keys must be let go.
            name = "exec" if self.row is None else self.row.name
            log.exception("command %s failed", name)
            raise StoreError(refusal(
                f"ERR internal error while running '{name}', see the log of its coordinator")) from None
        finally:
            channels.held = None
            context.report.end_run()
            if is_repeated or view.reads.lacks():    # only the last run counts its lookups
                shared.lookups, shared.cache_lookups = lookups, cache_lookups
            elif self.no_touch:
                shared.cache_lookups = cache_lookups
            if self.instant.fault is not None and self.is_batch and not self.is_single():
                kind = DamagedStore if isinstance(self.instant.fault, DamagedStore) else StoreError
                raise kind(Failure(self.instant.fault.text, True, Cause.ONE_COMMAND))
            if self.instant.fault is not None:
                raise self.instant.fault

    cpdef object run_for(self, CommandContext context, view):
        if self.queued is not None:
            return self.run_transaction(context)
        if self.row.route == WATCH:        # the node of its client notes the dots
            context.keyspace.need(self.args[1:])
            for stored in self.stored:
                view.commit_seen(stored)
            if self.watched and not are_unchanged(context, self.watched):
                return NULL_ARRAY
            return [watch(context, key) for key in self.args[1:]]
        if self.row.name in OF_ALL_KEYS and has_many_keys(context.keyspace):
            return NULL_ARRAY              # too many for one run: see scan/ordered.py
        try:
            reply = context.run(self.row, self.args)
        finally:
            if context.traffic.key_counter is not None:
                (<KeyCounter>context.traffic.key_counter).note_in_job(
                    context.db, self.row, self.args, NULL, 0, context.report.began_ns)
            context.report.command_ended()
        return reply if self.row.is_write or is_short(reply) else check_reply(context, self.row, reply)

    def run_transaction(self, CommandContext context):
        if self.watched and not are_unchanged(context, self.watched):
            check_can_log(context.view, self.stored)
            return NULL_ARRAY
        changes_functions = any([row.name in CHANGING_FUNCTIONS for row, _ in self.queued])
        with draft_functions(context) if changes_functions else nullcontext():
            replies = run_within_limit(context, self.queued, lambda row, args: context.call(row, args))
        return [OK if reply is NO_REPLY else reply for reply in replies]

    # -- on the wire: see docs/internals/wire-format.md, and executor.pyx for the way back ----

    cpdef int flags(self) except -1:
        """Return the flags of its frame."""
        return ((RESP3 if self.resp == 3 else 0) | (BATCH if self.is_batch else 0)
                | (STRICT if self.is_transaction else 0) | NO_TOUCH * self.no_touch | self.levels.flags)

    cpdef bytes encoded(self, scripts=None, bint with_texts=False):
        """Return a line of numbers, then the watched dots, then the commands. The node's `scripts` learn the
        text of each EVAL; `with_texts`, they also turn each EVALSHA into an EVAL."""
        cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
        cdef int64_t[NUMBERS] numbers = [
            self.db, self.levels.read, self.levels.read_timeout_ms,
            (self.row is None) + self.of_many + MAY_LEAVE_SLOT * self.may_leave_slot, len(self.watched)]
        cdef char[24] digits
        cdef int64_t number
        cdef bytes user = user_to_send(self)
        out.header(b"*", NUMBERS + (user is not None))
        for number in numbers:
            out.bulk(digits, write_number(digits, number))
        if user is not None:
            out.bulk(user, len(user))
        for (db, key), dot in self.watched.items():
            write_command(out, [b"%d" % db, key, *dot_words(dot)])
        self.write_commands(out, scripts, with_texts)
        return out.start[:out.size]

    cdef int write_commands(self, ReplyBuffer out, scripts, bint with_texts) except -1:
        cdef Command row
        for row, args in self.commands():
            if row.route == SCRIPT and scripts is not None and (with_texts or not row.traits & BY_SHA):
                args = scripts().spelled_out(args)
            write_command(out, args)
        return 0


cdef Job make_job(Command row, list args, int db, int resp, home, Levels job_levels):
    """`Job(...)` without the cost of a Python call."""
    cdef Job job = Job.__new__(Job)
    job.begin(row, args, db, resp, home, job_levels)
    return job


cdef bint has_many_keys(keyspace) except -1:
    """Return whether a database has more keys than a page may have. A page can end long before it is full."""
    cursor = count = 0
    for _ in range(PAGES_MAX):
        cursor, names = keyspace.page(cursor, PAGE_KEYS)
        count += len(names)
        if cursor == 0 or count >= PAGE_KEYS:
            break
    return cursor != 0


cdef int traits_of(Command row, list args) except -1:
    """Return the traits of a command. An option of SET that is not known here counts as a condition."""
    cdef int traits = BLIND
    cdef Py_ssize_t at = 3
    cdef bytes word
    if not row.traits & CONDITIONAL:
        return row.traits
    if not row.traits & BLIND:
        return 0 if CONDITIONS[row.name].isdisjoint([word.upper() for word in args[2:]]) else DECIDES
    while at < len(args):
        word = args[at]
        if not (strcasecmp(word, b"get") and strcasecmp(word, b"keepttl")):
            traits, at = 0, at + 1
        elif not (strcasecmp(word, b"ex") and strcasecmp(word, b"px") and strcasecmp(word, b"exat")
                  and strcasecmp(word, b"pxat")):
            at += 2
        else:
            return DECIDES
    return traits


cdef bint only_overwrites(Command row, list args) except -1:
    """Return whether neither the effect of a command nor its reply depends on what its keys hold."""
    if row.demand is not None:
        return row.is_write and row.demand(args).only_overwrites
    return row.route == FLUSH or (
        traits_of(row, args) & BLIND and row.name != "del" and row.name != "unlink")


cdef bint may_have_effects(Command row) except -1:
    return row.is_write or row.name in PUBLISHING


cdef bytes user_to_send(Job job):
    """Return the rights of a restricted client whose commands may touch keys that they do not name."""
    cdef Command row
    if job.home is not None and job.home.restricted:
        for row, _ in job.commands():
            if row.route == SCRIPT or row.route == SORT:
                return job.home.user.to_send
    return None


cdef int database_after(Command row, args, int db, keyspaces) except -1:
    return db if row.first_key or row.movable_keys else selected(row, args, db, len(keyspaces))
