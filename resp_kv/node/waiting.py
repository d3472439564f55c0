"""Clients that wait until a key has something for them: a queue for each key.

A blocking command that finds nothing leaves its client in the queues of its keys, and its bytes unread.
Whatever writes to such a key notes it here. Once that command, transaction or script has ended, and before
any other runs, the clients in the queue run their command again, the one that has waited longest first. So
they pop as any other command does: keys in the order of the command, types checked, nothing popped for a
client that is gone.

Idle workers repeat one command with many keys, so clients with the same keys share one entry in each queue.

On a cluster the coordinators of the keys have the queues, and a BlockedClient (routing/blocking/waiter.py)
runs the command. Only its time-out and its end are handled here.
"""

from functools import partial

from resp_kv.errors import CommandError
from resp_kv.messages.observers import places_of
from resp_kv.resp.values import NULL_ARRAY

WAITERS_MAX = 10_000
MOVES = ("blmove", "brpoplpush")
TOO_MANY = f"ERR too many clients wait for keys: at most {WAITERS_MAX} may"
UNBLOCKED = "UNBLOCKED client unblocked via CLIENT UNBLOCK"


class Waiter:
    """What a client waits for. `answer`: None while it does, then what it gets: nothing, an error, or what a
    BlockedClient has found. `blocked`: that BlockedClient, on a cluster. `key_set`: (db, keys) on a node."""

    __slots__ = ("key_set", "memo", "timer", "answer", "filled", "blocked")

    def __init__(self):
        self.key_set = self.memo = self.timer = self.answer = self.blocked = None
        self.filled = None               # the key that has something now


class Waiting:
    """`call_later(ms, callback)` gives something to `cancel`."""

    def __init__(self, traffic, call_later):
        self.traffic, self.call_later = traffic, call_later
        self.queues = {}             # (db, key) -> {key set: None}
        self.key_sets = {}           # (db, frozenset of keys) -> {client: its number in order of arrival}
        self.arrivals = self.timeouts = 0
        self.waiters = {}            # client -> Waiter
        self.filled = {}             # (db, key): written since the queues were last looked at
        self.serving = False

    def add(self, client, keys, timeout_ms, memo=None):
        """From now on, or still. `timeout_ms` 0: without end. Raises CommandError."""
        waiter = self.enter(client)
        if waiter.key_set is not None:
            return
        self.remember(client, timeout_ms, memo)
        key_set = waiter.key_set = client.db, frozenset(keys)
        clients = self.key_sets.setdefault(key_set, {})
        for key in () if clients else keys:
            self.queues.setdefault((client.db, key), {})[key_set] = None
        clients[client] = self.arrivals = self.arrivals + 1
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
        key_set, blocked, waiter.key_set, waiter.blocked = waiter.key_set, waiter.blocked, None, None
        if blocked is not None:
            blocked.leave()
        if key_set is None:
            return
        clients = self.key_sets[key_set]
        del clients[client]
        if clients:
            return
        del self.key_sets[key_set]
        db, keys = key_set
        for key in keys:
            del self.queues[db, key][key_set]
            if not self.queues[db, key]:
                del self.queues[db, key]
        self.traffic.awaited = bool(self.queues)

    def begin_anew(self):
        """Keys belong to this node alone now, or no longer: all run their commands again, and have the time
        that is left to them."""
        for client, waiter in list(self.waiters.items()):
            if client in self.waiters and not (waiter.blocked is not None and waiter.blocked.is_popping):
                self.leave_queues(client, waiter)
                client.wake()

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
        """A BlockedClient has found something, or its end: that counts, though the time may be over."""
        self.waiters[client].answer = answer
        client.wake()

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
            if place in self.queues:
                self.filled[place] = None

    def ignores_type(self, client, row, args):
        """Whether a client goes on waiting though a key has another type now. Not if it waits for the group
        that was there, or has something to move and cannot put it anywhere."""
        if row.name in MOVES:
            source = client.keyspace
            return source.shared.on_the_spot(source.type, args[1]) != "list"
        return row.name != "xreadgroup"

    def count_with_timers(self):
        return sum(waiter.timer is not None for waiter in self.waiters.values())

    def count_keys(self, command=None):
        """That anybody waits for; or anybody in this command."""
        waiters = [one for client, one in self.waiters.items() if command in (None, client.last_command)]
        groups = {waiter.blocked.group for waiter in waiters if waiter.blocked is not None} - {None}
        key_sets = {waiter.key_set for waiter in waiters} - {None}
        return len({(db, key) for db, keys in key_sets for key in keys}
                   | {key for group in groups for key in group.keys})

    def serve(self, node):
        """Let clients go on for whom there may be something, until there is nothing left."""
        self.serving = True
        try:
            while self.filled:
                db, key = place = next(iter(self.filled))
                del self.filled[place]
                self.serve_key(node.keyspaces[db], key, self.queue_of(place))
        finally:
            self.serving = False

    def queue_of(self, place):
        """Return the clients that wait for (db, key), the longest waiting first."""
        queues = [self.key_sets[key_set] for key_set in self.queues.get(place, ())]
        if len(queues) == 1:
            return list(queues[0])
        arrivals = [(number, client) for queue in queues for client, number in queue.items()]
        return [client for _, client in sorted(arrivals)]

    def serve_key(self, keyspace, key, queue):
        exists = partial(keyspace.shared.on_the_spot, keyspace.exists, key)
        if not exists():
            for client in [one for one in queue if one.last_command == "xreadgroup"]:      # its group is gone
                client.wake()
            return
        for client in queue:
            if client in self.waiters:
                self.waiters[client].filled = key
                client.wake()
            if client in self.waiters and not exists():
                break
