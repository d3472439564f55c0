"""One script under way: the commands that it calls, and how long it may take.

A script runs as one command does. Where its reads go to replicas one of them may have to wait (NeedsDisk).
A script cannot stop half-way, and `pcall` would take the exception for an error like any other. So the need
is noted, all further commands are refused, and when the script has ended in whatever way the whole run is
thrown away: it begins again from the start when the value is there. Time and chance are the same then
(`instant`, routing/execute/context.pyx), else it might ask for other keys each time.
"""

cimport cython

import random
import secrets

from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys cimport key_slot
from cluster.quorum import failure
from cluster.versions.causal import LateContext

from cpython.object cimport PyObject_TypeCheck, PyTypeObject
from libc.stdint cimport uint64_t
from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport monotonic_ns

from resp_kv.errors import CommandError
from resp_kv.messages.reports import ERRORS, FAILED, REJECTED

cdef enum:
    LOOK_NS = 1_000_000             # between two looks at the clock, about
    STEPS_FIRST = 300
    STEPS_MAX = 100_000

KILLED = b"ERR Error running script: Script killed by user with SCRIPT KILL."
READ_ONLY = "ERR Write commands are not allowed from read-only scripts."
OTHER_SLOT = ("ERR Script attempted to access a key outside the slot of its KEYS: give them one {tag}, or "
              "use a database that keeps its keys together (directive cluster-whole-databases)")
ENDED = "ERR the script has ended"
INTERNAL_ERROR = failure.refusal("ERR internal error in a script's command, see the log of its coordinator")
cdef dict rows_by_name = {}            # of the commands that scripts have named, in upper or lower case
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
        self.db, self.keyspace = index, self.node.keyspaces[index]


cdef class Run:
    """`run_row(row, client, args)` runs a command to its end. `slots`: those whose keys it may touch; None:
    any."""

    def __init__(self, client, run_row, bint read_only=False, slots=None, name=""):
        self.prepare(client, run_row, read_only, slots, name)

    cdef int prepare(self, client, run_row, bint read_only, slots, name) except -1:
        seen = client.node
        node = getattr(seen, "real", seen)        # (its clock goes on)
        self.begin(script_client(client, seen, client.db, client.keyspace, client.restricted),
                   node, node.traffic, run_row, read_only, name)
        self.slots, self.instant = slots, getattr(client, "instant", None)
        self.report = None if self.instant is None else node.observers.report
        self.run_at_leader = None if self.instant is None else client.run_for_script
        return 0

    cdef int begin(self, ScriptClient client, node, Traffic traffic, run_row, bint read_only, name) except -1:
        self.client, self.node, self.traffic, self.run_row = client, node, traffic, run_row
        self.read_only, self.name = read_only, name
        self.began_ns = self.looked_ns = monotonic_ns()
        self.steps = STEPS_FIRST
        return 0

    def seed(self):
        """Return a seed for its random numbers: on a cluster the same one whenever it is run again."""
        return secrets.randbits(31) if self.instant is None else self.instant.seed()

    # -- commands -----------------------------------------------------------------------------

    def call(self, list words):
        """(True, reply value) or (False, error text)."""
        cdef Command row
        if monotonic_ns() - self.looked_ns > LOOK_NS:
            self.look()
        if self.killed:
            return False, KILLED.decode()
        if self.must_wait:
            return False, ENDED
        row = self.row_of(words)
        problem = self.refusal(row, words)
        if problem is not None:
            self.count_failure(row, problem, False)
            return False, problem
        self.wrote = self.wrote or row.is_write
        if self.instant is not None and not self.commands_seeded and row.name in RANDOM_COMMANDS:
            self.commands_seeded = True
            random.seed(self.seed())
        try:
            if self.client.restricted or self.traffic.observed or self.traffic.awaited or row.is_generator:
                value = self.run_row(row, self.client, words)
            elif self.instant is not None:
                value = self.run_at_leader(self.client, row, words)
            else:
                value = row.handler(self.client, words)
        except NeedsDisk:
            self.must_wait = True
            return False, ENDED
        except (CommandError, StoreError) as error:
            self.count_failure(row, error.text, not error.text.startswith("NOPERM"))
            if self.instant is not None:
                self.instant.note_error(error)
            return False, error.text
        except Exception:
            if self.instant is not None:
                self.instant.note_error(StoreError(INTERNAL_ERROR))
            raise
        if type(value) is LateContext:     # a script cannot wait for it; too early a one only makes a sibling
            value = value.context
        if PyObject_TypeCheck(value, <PyTypeObject*>CommandError):     # `isinstance` looks up __class__
            self.count_failure(row, value.text, True)
            return False, value.text
        self.count_call(row)
        return True, value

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

    cdef bint is_plain(self) except -1:
        """Whether its next command needs none of what `call` looks after."""
        return not (
            self.client.restricted or self.read_only or self.slots is not None or self.client.resp != 2
            or self.killed or self.must_wait or self.traffic.observed or self.traffic.awaited
            or self.traffic.replicated or monotonic_ns() - self.looked_ns > LOOK_NS)

    cdef Command row_of(self, list words):
        cdef bytes name = words[0]
        cdef Command row = rows_by_name.get(name)
        if row is None:
            row = self.node.commands.get(name.lower())
            if row is not None and name.isupper() | name.islower():
                rows_by_name[name] = row
        if row is not None and row.is_container and len(words) > 1:
            return row.subcommands.get((<bytes>words[1]).lower())
        return row

    def allows(self, list words):
        """Whether the client may run this command. None: there is none."""
        cdef Command row = self.row_of(words)
        if row is None:
            return None
        return not self.client.restricted or self.client.user.denial(row, words) is None

    cdef object refusal(self, Command row, list words):
        if row is None or row.handler is None:
            return "ERR Unknown Redis command called from script"
        if not row.arity_fits(len(words)):
            return "ERR Wrong number of args calling Redis command from script"
        if row.no_script:
            return "ERR This Redis command is not allowed from script"
        if self.read_only and (row.is_write or row.name in ("publish", "spublish")):
            return READ_ONLY
        return None if self.slots is None else self.refusal_on_a_cluster(row, words)

    cdef object refusal_on_a_cluster(self, Command row, list words):
        cdef bytes key
        cdef list keys = row.keys_of(words)
        if row.is_write and not keys and not row.movable_keys:     # else its handler reports bad arguments
            return (f"ERR '{row.name}' is not possible in a script on a cluster: it runs at the "
                    "coordinator of its keys")
        for key in keys:
            if key_slot(key, len(key)) not in self.slots:
                return OTHER_SLOT
        return None

    # -- time ---------------------------------------------------------------------------------

    @property
    def running_ms(self):
        return (monotonic_ns() - self.began_ns) // 1_000_000

    cpdef object look(self):
        """Let others have their say once it has run for too long: None, or why it ends."""
        self.looked_ns = monotonic_ns()
        limit_ms = self.node.config.get("busy-reply-threshold")
        is_overdue = 0 < limit_ms <= self.running_ms
        if self.node.own_script is not None:
            self.node.own_script.goes_on(self, is_overdue)
        if is_overdue:
            self.node.host.serve_while_busy()
        return KILLED if self.killed else None

    def check(self):
        """Now and then while it runs: (None or why it ends, instructions of Lua until the next time).

        A single one may take a nanosecond, or join texts of many megabytes: the first ones tell."""
        cdef uint64_t took_ns = monotonic_ns() - self.looked_ns
        if took_ns > 2 * LOOK_NS:
            self.steps = max(1, self.steps * LOOK_NS // took_ns)
        elif took_ns < LOOK_NS // 2:
            self.steps = min(STEPS_MAX, 4 * self.steps)
        return self.look(), self.steps

    def register(self, *_):
        return "ERR redis.register_function can only be called on FUNCTION LOAD command"
