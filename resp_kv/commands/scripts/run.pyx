"""One script under way: the commands that it calls, and how long it may take.

A script runs as one command does. Where its reads go to replicas one of them may have to wait (NeedsDisk).
A script cannot stop half-way, and `pcall` would take the exception for an error like any other. So the need
is noted, all further commands are refused, and when the script has ended in whatever way the whole run is
thrown away: it begins again from the start when the value is there. Time and chance are the same then
(`instant`, routing/execute/context.pyx), else it might ask for other keys each time.

In a spread database, a script that uses keys of other slots is undone in the same way. Its client's node then
runs it with a `recorder`, which answers its calls (routing/recording).
"""

cimport cython

import logging
import random
import secrets
from functools import partial

from cluster.errors import NeedsDisk, StoreError, WriteRefused
from cluster.placement.keys cimport key_slot
from cluster.quorum import failure
from cluster.storage.store cimport Store
from cluster.versions.causal import LateContext

from cpython.object cimport PyObject_TypeCheck, PyTypeObject
from resp_kv.commands.call cimport MUST_WAIT, word, words
from resp_kv.commands.index cimport CommandIndex
from resp_kv.commands.row cimport ONE_KEY, SCAN, SORT, Command
from resp_kv.commands.uses cimport note_uses
from resp_kv.node.traffic cimport monotonic_ns
from resp_kv.resp.parser cimport Arg
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.users.rights cimport allowed

from resp_kv.commands import read_port
from resp_kv.commands.full_disk import admit_to_reserve
from resp_kv.commands.keys.apart import SCRIPT_REFUSED, check_together
from resp_kv.commands.permission import check_in_script
from resp_kv.commands.portions import run_to_end
from resp_kv.commands.scripts.named_keys import finds_keys_beyond
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError
from resp_kv.messages.reports import ERRORS, FAILED, REJECTED
from resp_kv.resp.sizes import reply_bytes
from resp_kv.resp.values import NO_REPLY

log = logging.getLogger("resp_kv.scripts")

cdef enum:
    LOOK_NS = 1_000_000             # between two looks at the clock, about

KILLED = b"ERR Error running script: Script killed by user with SCRIPT KILL."
READ_ONLY = "ERR Write commands are not allowed from read-only scripts."
OTHER_SLOT = ("ERR Script attempted to access a key outside the slot of its KEYS: use a whole database, by "
              "default 1 to 15 (directive cluster-whole-databases), or give the keys one {tag}")
LEAVES_SLOT = failure.refusal("CROSSSLOT a script has left the slot of its KEYS while later commands of its "
                              "connection were under way: send it again, or name all its keys")
ENDED = "ERR the script has ended"
INTERNAL_ERROR = failure.refusal("ERR internal error in a script's command, see the log of its coordinator")
cdef CommandIndex index = None         # from the first script on
cdef frozenset RANDOM_COMMANDS = frozenset(("spop", "srandmember", "hrandfield", "zrandmember", "randomkey"))


@cython.final
cdef class ScriptClient(Call):
    """The client of a script: its own database and protocol, all else from `home`."""

    source, is_guest = "lua", False

    def __getattr__(self, name):
        if name.startswith("__"):
            raise AttributeError(name)
        return getattr(self.home, name)

    def wait_for(self, keys, timeout_ms, otherwise, memo=None):
        """Nothing waits in a script."""
        return otherwise

    cpdef select(self, index):
        check_together(self, index, SCRIPT_REFUSED)
        self.db, self.keyspace = index, self.node.keyspaces[index]


cdef class Run(Caller):
    """`home` is the Call that runs the script. `slots`: those whose keys it may touch; None: any."""

    def __init__(self, Call home not None, bint read_only=False, slots=None, name=""):
        self.prepare(home, home.node.traffic, read_only, slots, name)

    cdef int prepare(self, Call home, Traffic traffic, bint read_only, slots, name) except -1:
        cdef ScriptClient client = ScriptClient.__new__(ScriptClient)
        client.home, client.node, client.resp = home, home.node, 2
        client.db, client.keyspace, client.restricted = home.db, home.keyspace, home.restricted
        client.no_touch = home.no_touch
        self.client, self.traffic = client, traffic
        self.node = home.node
        self.read_only, self.slots, self.name = read_only, slots, name
        if traffic.replicated:
            self.node, self.instant = getattr(home.node, "real", home.node), getattr(home, "instant", None)
            if self.instant is not None:
                self.report, self.recorder = self.node.observers.report, self.instant.recorder
        self.rights = home.user.selectors if client.restricted else None
        self.began_ns = self.looked_ns = monotonic_ns()
        return 0

    def seed(self):
        """Return a seed for its random numbers: on a cluster the same one whenever it is run again."""
        return secrets.randbits(31) if self.instant is None else self.instant.seed()

    def write_log(self, int level, bytes text):
        """Write a line of redis.log. Not twice, and not once the run is void."""
        write = partial(log.log, level, "%s", text.decode(errors="backslashreplace"))
        if self.recorder is not None:
            self.recorder.defer(write)
        elif not (self.must_wait or self.has_left_slot) and (
                self.instant is None or self.instant.is_new_line(text)):
            write()

    # -- commands -----------------------------------------------------------------------------

    cdef int call(self, Arg* argv, Py_ssize_t argc, ReplyBuffer reply, Py_ssize_t room) except -1:
        if monotonic_ns() - self.looked_ns > LOOK_NS:
            self.look()
        if self.killed:
            return reply.error(KILLED)
        if self.refuses_all is not None:
            return reply.error(self.refuses_all)
        self.client.argv, self.client.argc, self.client.reply = argv, argc, reply
        cdef Command row = self.called_row()
        problem = self.refusal(row)
        if problem is not None:
            self.count_failure(row, problem, False)
            return reply.error(problem)
        try:
            self.dispatch(row, room)
        except NeedsDisk:
            self.must_wait, self.refuses_all = True, ENDED
            reply.truncate(0)
            return reply.error(ENDED)
        except (CommandError, StoreError) as error:
            self.count_failure(row, error.text, not error.text.startswith("NOPERM"))
            if self.instant is not None:
                self.instant.note_error(error)
            reply.truncate(0)
            return reply.error(error.text)
        except Exception:
            if self.instant is not None:
                self.instant.note_error(StoreError(INTERNAL_ERROR))
            raise
        return self.count_call(row)

    cdef int dispatch(self, Command row, Py_ssize_t room) except -1:
        if self.client.restricted:
            self.check_rights(row)
        if self.traffic.recent_uses is not None:
            note_uses(self.traffic.recent_uses, self.client, row)
        if row.is_write:
            self.admit_write(row)
            self.wrote = True
        if self.recorder is not None and self.is_recorded(row, room):
            return 0
        if self.instant is not None and not self.commands_seeded and row.name in RANDOM_COMMANDS:
            self.commands_seeded = True
            random.seed(self.seed())
        if row.body == NULL or self.traffic.observed:
            return self.run_handler(row, room)
        if row.body(self.client) == MUST_WAIT:
            raise NeedsDisk
        return self.note_write(row) if self.traffic.awaited and row.is_write else 0

    cdef bint is_recorded(self, Command row, Py_ssize_t room) except -1:
        """Return whether the recorder has answered a command. Raises its error."""
        cdef ScriptClient client = self.client
        cdef bytes reply = self.recorder.call_of_script(client, row, words(client, 0, client.argc))
        if reply is not None and len(reply) <= room:
            client.reply.raw(reply, len(reply))
        return reply is not None

    cdef int run_handler(self, Command row, Py_ssize_t room) except -1:
        """Run a command that is written in Python, or one that observers have to see."""
        cdef ScriptClient client = self.client
        cdef list args = words(client, 0, client.argc)
        if self.traffic.observed or self.traffic.awaited or row.is_generator:
            value = run_to_end(row, client, args)
        else:
            value = row.handler(client, args)
        if type(value) is LateContext:     # a script cannot wait for it; too early a one only makes a sibling
            value = value.context
        if PyObject_TypeCheck(value, <PyTypeObject*>CommandError):     # `isinstance` looks up __class__
            raise value
        if type(value) is bytes or type(value) is int or reply_bytes(value, room) <= room:
            client.reply.encode(None if value is NO_REPLY else value)
        return 0

    cdef int admit_write(self, Command row) except -1:
        """Raise WriteRefused if a full cache or disk takes no such write. As in Redis, only a script's first
        write counts as adding data: with flags any, unless one is allow-oom, and otherwise one that may add.
        A reserve that runs out later undoes the whole script."""
        cdef Store store = self.client.keyspace.shared.store
        cdef bint adds = not self.wrote and (row.may_add if self.flags is None else
                                             "allow-oom" not in self.flags)
        if adds and self.traffic.quota is not None:
            self.traffic.quota.refuse_addition(self.client.keyspace.database)
        if self.traffic.replicated:
            if adds and self.instant is not None:
                self.instant.has_added = True
        elif store.is_full:
            if adds:
                store.admit_addition()
            try:
                admit_to_reserve(store, [row])
            except WriteRefused as refusal:
                if self.wrote:
                    self.node.atomicity.refusal = refusal.text
                raise
        return 0

    cdef int check_rights(self, Command row) except -1:
        cdef ScriptClient client = self.client
        if row.need < 0 or not allowed(self.rights, row.number, row.need, client.argv, client.argc,
                                       row.first_key, row.last_key, row.key_step):
            check_in_script(client, row, words(client, 0, client.argc), self.recorder)
        return 0

    cdef int note_write(self, Command row) except -1:
        """Clients wait for keys, and a command may have filled one of them."""
        cdef ScriptClient client = self.client
        waiting = client.node.waiting
        if row.route != ONE_KEY or (client.db, word(client, 1)) in waiting.queues:
            waiting.wrote(client, row, words(client, 0, client.argc))
        return 0

    cdef int count_failure(self, Command row, text, bint has_run) except -1:
        """Count a command that has failed or was refused. `row` is None for an unknown one."""
        self.last_error = text
        self.count_error(1)
        if row is None:
            return 0
        if has_run:
            self.count_call(row)
        if self.report is not None:
            self.report.count(FAILED if has_run else REJECTED, row.name, 1)
        elif has_run:
            row.failed_calls += 1
        else:
            row.rejected_calls += 1
        return 0

    cdef int count_error(self, int change) except -1:
        code = self.last_error.partition(" ")[0]
        if self.report is not None:
            return self.report.count(ERRORS, code, change)
        self.node.stats.count_errors(code, change)
        return 0

    cdef int note_reply(self, text) except -1:
        """The script ends in an error. If that is the one of its last failed command, it counts only once."""
        if self.last_error is not None and self.last_error in text:
            self.count_error(-1)
        return 0

    cdef Command called_row(self):
        global index
        cdef ScriptClient client = self.client
        if index is None:
            index = CommandIndex(self.node.commands)
        cdef Command row = index.find(client.argv[0].text, client.argv[0].size)
        if row is not None and row.is_container and client.argc > 1:
            return row.subcommands.get(word(client, 1).lower())
        return row

    def allows(self, list args):
        """Whether the client may run this command. None: there is none."""
        row = row_of(args)
        if row is None:
            return None
        return not self.client.restricted or self.client.user.denial(row, args) is None

    cdef object refusal(self, Command row):
        if row is None or row.handler is None:
            return "ERR Unknown Redis command called from script"
        if not row.arity_fits(self.client.argc):
            return "ERR Wrong number of args calling Redis command from script"
        if row.no_script:
            return "ERR This Redis command is not allowed from script"
        if self.read_only and (row.is_write or row.name in ("publish", "spublish")):
            return read_port.READ_ONLY if self.is_on_replica else READ_ONLY
        return None if self.slots is None else self.refusal_on_a_cluster(row)

    cdef object refusal_on_a_cluster(self, Command row):
        cdef ScriptClient client = self.client
        cdef bytes key
        cdef list keys = [word(client, 1)] if row.route == ONE_KEY else row.keys_of(
            words(client, 0, client.argc))
        if row.is_write and not keys and not row.movable_keys:     # else its handler reports bad arguments
            return (f"ERR '{row.name}' is not possible in a script on a cluster: it runs at the "
                    "coordinator of its keys")
        if self.recorder is not None:
            return None
        for key in keys:
            if key_slot(key, len(key)) not in self.slots:
                return ENDED if self.leave_slot() else OTHER_SLOT
        if (row.route == SCAN or row.route == SORT) and finds_keys_beyond(
                self.slots, row, words(client, 0, client.argc)) and self.leave_slot():
            return ENDED
        return None

    cdef bint leave_slot(self) except -1:
        """Make the run void if the script can be recorded instead, and return whether it can."""
        if self.instant is not None and self.instant.may_leave_slot:
            self.instant.note_error(StoreError(LEAVES_SLOT))
            self.has_left_slot, self.refuses_all = True, ENDED
        return self.has_left_slot

    # -- time ---------------------------------------------------------------------------------

    @property
    def running_ms(self):
        return (monotonic_ns() - self.began_ns) // 1_000_000

    cpdef object look(self):
        """Let others have their say once it has run for too long: None, or why it ends."""
        self.looked_ns = monotonic_ns()
        if self.recorder is not None and (self.must_wait or self.recorder.is_overdue()):
            self.must_wait, self.refuses_all = True, ENDED
            return ENDED.encode()
        if self.has_left_slot:
            return ENDED.encode()
        limit_ms = self.node.config.get("busy-reply-threshold")
        is_overdue = 0 < limit_ms <= self.running_ms
        if self.node.host.own_script is not None:
            self.node.host.own_script.goes_on(self, is_overdue)
        if is_overdue:
            self.node.host.serve_while_busy()
        return KILLED if self.killed else None

    def register(self, *_):
        return "ERR redis.register_function can only be called on FUNCTION LOAD command"
