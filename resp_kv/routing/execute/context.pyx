"""A command's client while it runs over replicas: the same attributes, with views for databases.

At the node that the client is connected to, whatever else a handler wants of its client comes from
there. At another node (the coordinator of its keys) there is no client, only what was sent along:
database and protocol version. Handlers that want more than that do not run away from home (executor.pyx).
"""

import secrets
from array import array

from cluster.atomic.keyspace_view cimport KeyspaceView, keyspace_view
from resp_kv.commands.hot_keys.counter cimport KeyCounter
from resp_kv.commands.row cimport SCRIPT

from cluster.errors import StoreError, StoreFault
from cluster.quorum.failure import Failure
from resp_kv.commands.portions import run_to_end
from resp_kv.errors import CommandError


cdef class RunConditions:
    """What all runs of a job share, its time, its random numbers, the scripts that were killed and the lines
    that were logged, and the fault that has made the last run void."""

    cdef int begin_script(self) except -1:
        """Raises the CommandError of a script that was killed in an earlier run, and so does nothing now."""
        self.scripts += 1
        self.lines = 0
        if self.killed is not None and self.scripts in self.killed:
            raise CommandError(self.killed[self.scripts])
        return 0

    def note_kill(self, text):
        """The script that began last was killed."""
        self.killed = {**(self.killed or {}), self.scripts: text}

    def is_new_line(self, bytes text):
        """Return whether the script under way did not log this line, at this place, in an earlier run."""
        self.logged = self.logged or {}
        hashes = self.logged.setdefault(self.scripts, array("q"))
        self.lines += 1
        if self.lines > len(hashes):
            hashes.append(hash(text))
        elif hashes[self.lines - 1] == hash(text):
            return False
        else:
            hashes[self.lines - 1] = hash(text)
        return True

    def note_error(self, error):
        """One command has failed. A fault, unlike an error of the command, undoes the whole run."""
        if self.fault is None and (isinstance(error, StoreFault) or isinstance(error.text, Failure)):
            self.fault = error

    def wall_ns(self):
        if self.time_ns is None:
            self.time_ns = self.node.wall_ns()
        return self.time_ns

    def seed(self):
        """Return the next seed. Each script of a batch gets another one."""
        if self.number is None:
            self.number = secrets.randbits(31)
        self.draws += 1
        return (self.number + self.draws) % (1 << 31)


cdef class Databases:
    """All of them as a command may see them. Most commands look at one."""

    cdef object view, local
    cdef dict seen

    def __init__(self, view, local):
        self.view, self.local, self.seen = view, local, {}

    def __len__(self):
        return len(self.local)

    def __getitem__(self, index):
        seen = self.seen.get(index)
        if seen is None:
            seen = self.seen[index] = KeyspaceView(self.view, self.local[index])
        return seen


cdef class ContextNode:
    """The node, with the databases as the command may see them."""

    cdef readonly object real, traffic, instant
    cdef object view, databases

    @property
    def keyspaces(self):
        if self.databases is None:
            self.databases = Databases(self.view, self.real.keyspaces)
        return self.databases

    def __getattr__(self, name):
        return getattr(self.real, name)

    # `__getattr__` runs only after a failed lookup, which is slow. Most commands want one of these.

    @property
    def now_ms(self):
        return self.real.now_ms

    @property
    def config(self):
        return self.real.config

    @property
    def scripts(self):
        return self.real.scripts

    @property
    def waiting(self):
        return self.real.waiting

    def wall_ns(self):
        return (self.instant or self.real).wall_ns()


cdef class CommandContext(Call):
    """`home` is the real client, or None away from it; then `user` is whose script runs, None for one who may
    do everything."""

    transaction, is_guest = None, True
    tracked = False

    def __init__(self, node, view, db, resp, home=None, user=None):
        self.prepare(node, view, db, resp, home, user)

    cdef int prepare(self, node, View view, int db, int resp, home, user) except -1:
        """`instant` has to be set before."""
        cdef ContextNode seen = ContextNode.__new__(ContextNode)
        local = node.keyspaces[db]
        self.real, self.view, self.traffic = node, view, node.traffic
        seen.real, seen.view, seen.traffic, seen.instant = node, view, self.traffic, self.instant
        self.node = seen
        self.db, self.resp, self.home, self.sent_user = db, resp, home, user
        self.keyspace, self.may_wait = keyspace_view(view, local), True
        if view is not None:
            view.source.shared = local.shared
        return 0

    @property
    def user(self):
        return self.sent_user if self.home is None else self.home.user

    @property
    def restricted(self):
        return self.sent_user is not None if self.home is None else self.home.restricted

    def __getattr__(self, name):
        if self.home is None or name.startswith("__"):
            raise AttributeError(name)
        return getattr(self.home, name)

    @property
    def watched(self):
        return {}

    @watched.setter
    def watched(self, seen):
        """A queued UNWATCH does nothing: EXEC has ended the watch, and a new one may have begun since."""

    def select(self, index):
        """Inside a transaction: for the commands that follow in it."""
        self.db, self.keyspace = index, self.node.keyspaces[index]

    def on_the_spot(self, run, *arguments):
        """Return run(*arguments), whose reads wait for the disk. Keys that have to be read from other
        replicas still raise NeedsDisk."""
        return self.keyspace.shared.on_the_spot(run, *arguments)

    @property
    def source(self):
        """Whom MONITOR names."""
        return "" if self.home is None else self.home.addr

    def wait_for(self, keys, timeout_ms, otherwise, memo=None):
        """What a handler answers that has found nothing. It is at home that clients wait (waiter.py)."""
        return otherwise

    cdef int begin_script(self) except -1:
        """Only the first script of a run may wait for the keys that it names: a later one would repeat it."""
        if self.instant is None:
            return 0
        (<View>self.view).overlay.has_run_script |= self.instant.scripts != 0
        return self.instant.begin_script()

    cdef object run(self, Command row, list args):
        """The reply of a row. Raises what its handler does."""
        if row.route == SCRIPT:
            self.begin_script()
        if self.traffic.observed or row.is_generator:
            return run_to_end(row, self, args)
        return row.handler(self, args)

    cpdef object call(self, Command row, list args):
        """The reply of a row in a transaction, or the CommandError that it ended in."""
        self.may_wait = False
        try:
            return self.run(row, args)
        except (CommandError, StoreError) as error:
            if self.instant is not None:
                self.instant.note_error(error)
            return CommandError(error.text)
        finally:
            if self.report is not None:
                if self.traffic.key_counter is not None:
                    (<KeyCounter>self.traffic.key_counter).note_in_job(
                        self.db, row, args, NULL, 0, self.report.began_ns)
                self.report.command_ended()
