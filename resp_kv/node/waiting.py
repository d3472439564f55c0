"""Clients that wait until a key has something for them: a queue for each key.

A blocking command that finds nothing leaves its client in the queues of its keys, and its bytes unread.
Whatever writes to such a key notes it here. Once that command, transaction or script has ended, and before
any other runs, the clients in the queue run their command again, the one that has waited longest first. So
they pop as any other command does: keys in the order of the command, types checked, nothing popped for a
client that is gone.

The queues are in wait_queues.py.

On a cluster another object runs the command, at the leader of its keys or with notifications from there
(routing/blocking/waiters.py). Only the client's time-out and its end are handled here.
"""

from collections import OrderedDict
from functools import partial

from resp_kv.errors import CommandError
from resp_kv.messages.observers import places_of
from resp_kv.node.wait_queues import CONSUMERS, Attempt, Demand, WaitQueues, kind_of, turns_of
from resp_kv.resp.values import NULL_ARRAY

WAITERS_MAX = 10_000
MOVES = ("blmove", "brpoplpush")
TOO_MANY = f"ERR too many clients wait for keys: at most {WAITERS_MAX} may"
UNBLOCKED = "UNBLOCKED client unblocked via CLIENT UNBLOCK"


class Waiter:
    """What a client waits for. `answer`: None while it does, then what it gets: nothing, an error, or what
    `blocked` has found, the object that runs its command on a cluster. `demand`: on a single node."""

    __slots__ = ("demand", "memo", "timer", "answer", "filled", "has_found_nothing", "blocked")

    def __init__(self):
        self.demand = self.memo = self.timer = self.answer = self.blocked = None
        self.filled = None               # the key that has something now
        self.has_found_nothing = False   # since it was last woken

    @property
    def keys(self):
        """Those that it waits for, as (db, key) on a single node and as stored keys on a cluster."""
        if self.demand is not None:
            return tuple(place for place, _ in self.demand.turns)
        return () if self.blocked is None else tuple(self.blocked.keys)


class Waiting:
    """`call_later(ms, callback)` gives something to `cancel`."""

    def __init__(self, traffic, call_later):
        self.traffic, self.call_later = traffic, call_later
        self.wait_queues = WaitQueues()
        self.queues = self.wait_queues.places        # by (db, key)
        self.arrivals = self.timeouts = 0
        self.waiters = {}            # client -> Waiter
        self.filled = OrderedDict()  # (db, key): written since the queues were last looked at
        self.serving = False
        self.at_leader = None        # on a cluster: the clients of all nodes that wait at this one

    def add(self, client, keys, timeout_ms, memo=None):
        """From now on, or still. `timeout_ms` 0: without end. `memo`: for each stream, where it is read.
        Raises CommandError."""
        waiter = self.enter(client)
        waiter.has_found_nothing = True
        if waiter.demand is not None:
            return
        self.remember(client, timeout_ms, memo)
        db, kind = client.db, kind_of(client.last_command)
        signature = db, kind, frozenset(keys if memo is None else zip(keys, memo))
        demand = self.wait_queues.demands.get(signature)
        if demand is None:
            demand = Demand(signature, kind, turns_of(kind, [(db, key) for key in keys], memo))
            self.wait_queues.open(demand)
        self.arrivals += 1
        demand.add(client, self.arrivals)
        waiter.demand = demand
        self.traffic.awaited = True

    def enter(self, client):
        """Its Waiter, a new one if it does not wait yet. Raises CommandError."""
        if client not in self.waiters:
            if len(self.waiters) >= WAITERS_MAX:
                raise CommandError(TOO_MANY)
            self.waiters[client] = Waiter()
        return self.waiters[client]

    def remember(self, client, timeout_ms, memo=None):
        """What it has found out when it began to wait; later it knows that already."""
        waiter = self.waiters[client]
        if waiter.memo is None:
            waiter.memo = memo
        if timeout_ms and waiter.timer is None:
            waiter.timer = self.call_later(timeout_ms, partial(self.time_out, client))

    def time_out(self, client):
        self.timeouts += self.end(client)

    def remove(self, client):
        """It has what it wanted, or is gone."""
        waiter = self.waiters.pop(client, None)
        if waiter is None:
            return
        if waiter.timer is not None:
            waiter.timer.cancel()
        self.leave_queues(client, waiter)

    def leave_queues(self, client, waiter):
        demand, blocked, waiter.demand, waiter.blocked = waiter.demand, waiter.blocked, None, None
        if blocked is not None:
            blocked.leave()
        if demand is None:
            return
        demand.remove(client)
        if demand.is_empty:
            self.wait_queues.close(demand)
            self.traffic.awaited = bool(self.queues)

    def rights_changed(self, client):
        """The rules of a client's user have changed."""
        waiter = self.waiters.get(client)
        if waiter is not None and waiter.blocked is not None:
            waiter.blocked.rights_changed()

    def end(self, client, answer=NULL_ARRAY):
        """Its time is over, somebody wakes it, or it is served. False: it does not wait.

        Who is taking something just now gets that first, if there is something."""
        waiter = self.waiters.get(client)
        if waiter is None or waiter.answer is not None:
            return False
        waiter.answer = answer
        if waiter.blocked is not None and waiter.blocked.is_popping:
            waiter.blocked.time_out()
        else:
            client.wake()
        return True

    def serve_with(self, client, answer):
        """The cluster has found something for it, or an error: that counts, though the time may be over."""
        self.waiters[client].answer = answer
        client.wake()

    def is_first_attempt(self, client):
        """Return whether other nodes have yet to say if the client's command has to wait."""
        waiter = self.waiters.get(client)
        return waiter is not None and waiter.blocked is not None and waiter.blocked.is_new

    def memo(self, client):
        return self.waiters[client].memo

    def filled_key(self, client):
        return self.waiters[client].filled

    def answer(self, client):
        waiter = self.waiters.get(client)
        return None if waiter is None else waiter.answer

    # -- keys ---------------------------------------------------------------------------------

    def wrote(self, client, row, args):
        """A command has ended that may have put something into its keys."""
        if row.blocks and row.name not in MOVES:
            return
        if row.name in ("swapdb", "flushdb", "flushall"):
            self.filled.update(dict.fromkeys(self.queues))
        for place in places_of(client, row, args):
            if place in self.queues and place not in self.filled and (
                    client.may_wait or self.may_serve(client.node, place)):
                self.filled[place] = None

    def may_serve(self, node, place):
        """Return whether a key exists, or has consumers who must hear that it is gone. Inside a transaction
        or a script, a write that leaves a key empty must not put it before those that are filled later."""
        keyspace = node.keyspaces[place[0]]
        return keyspace.shared.on_the_spot(keyspace.type, place[1]) is not None or any(
            kind == CONSUMERS for kind, _ in self.queues[place])

    def ignores_type(self, client, row, args):
        """Whether a client goes on waiting though a key has another type now. Not if it waits for the group
        that was there, or has something to move and cannot put it anywhere."""
        if row.name in MOVES:
            source = client.keyspace
            return source.shared.on_the_spot(source.type, args[1]) != "list"
        return row.name != "xreadgroup"

    def serve(self, node):
        """Let clients go on for whom there may be something, until there is nothing left."""
        self.serving = True
        try:
            while self.filled:
                db, key = place = self.filled.popitem(last=False)[0]
                keyspace = node.keyspaces[db]
                self.wait_queues.serve(place, partial(keyspace.shared.on_the_spot, keyspace.type, key),
                                       partial(self.attempt, key))
        finally:
            self.serving = False

    def attempt(self, key, client):
        """Let a client run its command again, because a key has been written."""
        waiter = self.waiters[client]
        waiter.filled, waiter.has_found_nothing = key, False
        client.wake()
        if waiter.demand is None:
            return Attempt.ENDED
        return Attempt.FOUND_NOTHING if waiter.has_found_nothing else Attempt.SKIPPED
