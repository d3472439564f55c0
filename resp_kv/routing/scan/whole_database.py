"""SCAN, KEYS, RANDOMKEY and DBSIZE in a whole database, asked at a node that does not run its commands.

That node has seen every acknowledged write, so the command is sent there (`RemoteScan`) and runs in portions
(`LocalScan`). The node shows its own replica: after it was away, or took over from another, single keys may
be missing until repair has made the replicas equal.
"""

from cluster.errors import BeingCounted, NeedsDisk, StoreError
from cluster.quorum.failure import as_failure
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import encoded_reply

ASKED_MAX = 3
SCAN_MS_MAX = 600_000              # a walk over a large database takes its time
NOBODY = "CLUSTERDOWN no replica of this database is alive"


class RemoteScan:
    """`preferred()` is the member to ask, -1: nobody; `ask(member, answered)` does. A walk changes nothing:
    where that member is lost on the way the next one is asked."""

    def __init__(self, preferred, ask, then):
        self.preferred, self.ask, self.then, self.asked = preferred, ask, then, 0

    def start(self):
        member = self.preferred()
        self.asked += 1
        if member < 0:
            self.then(None, NOBODY)
        else:
            self.ask(member, self.answered)

    def answered(self, reply, error):
        if error is not None and as_failure(error).is_transient and self.asked < ASKED_MAX:
            self.start()
        else:
            self.then(reply, error)


class Walker:
    """The client of a walk, as far as its handlers look at one."""

    def __init__(self, node, db, resp, keyspace):
        self.node, self.db, self.resp, self.keyspace = node, db, resp, keyspace


class LocalScan:
    """One for a client of another node. `is_wanted()`: whether that still waits. `keyspace`: what it
    walks over, if not all that this node shows of the job's database."""

    def __init__(self, env, node, job, then, is_wanted, keyspace=None):
        self.env, self.job, self.then, self.is_wanted = env, job, then, is_wanted
        self.walker, self.steps = Walker(node, job.db, job.resp, keyspace or node.keyspaces[job.db]), None

    def begin(self):
        try:
            value = self.job.row.handler(self.walker, self.job.args)
        except BeingCounted as counted:
            counted.waiters.append(lambda: self.wait(self.begin))
            self.env.load_soon()
        except NeedsDisk:
            self.wait(self.begin)
        except (CommandError, StoreError) as error:
            self.then(None, error.text)
        else:
            if self.job.row.is_generator:
                self.steps = value
                self.go_on()
            else:
                self.end(value)

    def go_on(self):
        """Up to the next pause. What it lacks is loaded meanwhile."""
        try:
            next(self.steps)
        except StopIteration as stop:
            self.end(stop.value)
        except NeedsDisk:
            self.wait(self.begin)
        except (CommandError, StoreError) as error:
            self.then(None, error.text)
        else:
            if self.is_wanted():
                self.wait(self.go_on)

    def wait(self, callback):
        try:
            self.env.when_loaded(callback)
        except StoreError as error:
            self.then(None, error.text)

    def end(self, value):
        self.then(encoded_reply(value, self.job.resp == 3), None)
