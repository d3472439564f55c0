"""Client-side caching: a client that has read a key is told when somebody changes it.

    usual mode   the node remembers which keys a client has read, and tells it once
    BCAST        it is told of every key that begins with one of its prefixes, whether it has read it or not

What is remembered has an end: the key that was read first is taken for changed when there are too many. Keys
count by name alone, whatever their database, as in Redis.

On a cluster a read may be under way while its key changes. So it is remembered when it leaves, what is told
meanwhile stands behind its reply, and the key stays remembered. What a script reads is known only afterwards:
it is compared with the keys that have changed meanwhile. member/caching.py tells a node of changes.
"""

from collections import defaultdict
from contextlib import contextmanager

from cluster.placement.keys import slot_of

GONE_MAX = 100                 # readers of one key that may have left, beside as many as there are clients
IN_FLIGHT_KEYS_MAX = 10_000    # of `Tracker.reading` and `Tracker.missed`
CHANNEL = b"__redis__:invalidate"


class Tracker:
    """How one client is told. `redirect`: the id of the client that hears it, 0: itself. `caching`: what
    CLIENT CACHING has said of the next command. The rest concerns a cluster:

    reads_weakly    it has read below a majority
    reading         {key: whether it had no copy before} of its reads in flight, unless it writes the key next
    missed          keys that others have changed while a script of it is in flight; None if none is
    partitions      that it has read, as bits; `whole_partitions` are those where it read a whole database
    selected        partitions that its scripts have read after a SELECT; `foreseen` are those of them that
                    were registered before its scripts in flight left
    """

    __slots__ = ("redirect", "broadcast", "opt_in", "opt_out", "no_loop", "prefixes", "caching", "broken",
                 "reads_weakly", "reading", "missed", "partitions", "whole_partitions", "selected",
                 "foreseen")

    def __init__(self, redirect=0, broadcast=False, opt_in=False, opt_out=False, no_loop=False, prefixes=()):
        self.redirect, self.broadcast, self.no_loop = redirect, broadcast, no_loop
        self.opt_in, self.opt_out, self.prefixes = opt_in, opt_out, tuple(prefixes)
        self.caching, self.broken = None, False
        self.reads_weakly, self.reading, self.missed = False, {}, None
        self.partitions = self.whole_partitions = 0
        self.selected = self.foreseen = 0

    @property
    def remembers(self):
        """Whether what the client reads now is to be remembered."""
        if self.broadcast:
            return False
        return self.caching is True if self.opt_in else self.caching is not False


class Tracking:
    """`clients` is {id: client}, those that a redirection may lead to."""

    def __init__(self, clients):
        self.clients = clients
        self.forward = None              # on a cluster: PeerCalls.invalidate, for clients of other nodes
        self.keys_max = 0                # that are remembered; 0: any number
        self.trackers = {}               # client -> Tracker
        self.readers = {}                # key -> {id of a client: None}, the key that was read first in front
        self.changes = {}                # client -> {prefix: {key: None}}, until the end of the batch
        self.held = {}                   # client -> [push, ...], until the end of its command
        self.keys_by_slot = None         # on a cluster: how many keys of `readers` each slot has, if any

    def count_slots(self):
        """Call it before any client has read."""
        self.keys_by_slot = defaultdict(int)

    def leave(self, client):
        """It is not told any more. (What it has read is forgotten when it changes, or nobody is left.)"""
        self.trackers.pop(client, None)
        self.changes.pop(client, None)
        if not self.trackers:
            self.forget_all()

    def read(self, client, keys):
        for key in keys:
            readers = self.readers.get(key)
            if readers is None:
                self.readers[key] = {client.id: None}
                if self.keys_by_slot is not None:
                    self.keys_by_slot[slot_of(key)] += 1
                continue
            readers[client.id] = None
            if len(readers) > GONE_MAX + 2 * len(self.clients):
                self.readers[key] = {id: None for id in readers if id in self.clients}
        if 0 < self.keys_max < len(self.readers):
            self.keep_at_most(self.keys_max)

    def forget(self, key):
        del self.readers[key]
        if self.keys_by_slot is not None:
            slot = slot_of(key)
            self.keys_by_slot[slot] -= 1
            if not self.keys_by_slot[slot]:
                del self.keys_by_slot[slot]

    def forget_all(self):
        self.readers.clear()
        if self.keys_by_slot is not None:
            self.keys_by_slot.clear()

    def keep_at_most(self, keys_max):
        self.keys_max = keys_max
        while 0 < keys_max < len(self.readers):
            key = next(iter(self.readers))
            for client, tracker in self.readers_of(key):
                self.invalidate(client, tracker, [key])
            self.forget(key)

    def readers_of(self, key):
        """Return [(client, Tracker), ...] of those who are to be told of a key that they have read."""
        found = []
        for id in self.readers.get(key, ()):
            client = self.clients.get(id)
            if (tracker := self.trackers.get(client)) is not None and not tracker.broadcast:
                found.append((client, tracker))
        return found

    def changed(self, key, by, weak_readers_only=False):
        """Somebody has changed a key. `by` is that client if it is one of this node, else None."""
        if key in self.readers:
            self.tell_readers(key, by, weak_readers_only)
        for client, tracker in self.trackers.items():
            if weak_readers_only and not tracker.reads_weakly:
                continue
            if tracker.missed is not None and client is not by:
                self.note_missed(client, tracker, key)
            if tracker.broadcast and not (tracker.no_loop and client is by):
                for prefix in tracker.prefixes or (b"",):
                    if key.startswith(prefix):
                        self.changes.setdefault(client, {}).setdefault(prefix, {})[key] = None
                        client.tell(b"")             # (it hears more at the end of the batch)

    def tell_readers(self, key, by, weak_readers_only):
        remaining = {}
        for client, tracker in self.readers_of(key):
            is_spared = weak_readers_only and not tracker.reads_weakly
            is_reading = key in tracker.reading and (client.replies.count > 0 or client.queued)
            if is_spared or is_reading:
                remaining[client.id] = None
            if client is by and (tracker.no_loop or (is_reading and tracker.reading[key])):
                continue                             # its only read of the key follows this write
            if not is_spared:
                self.invalidate(client, tracker, [key])
        if remaining:
            self.readers[key] = remaining
        else:
            self.forget(key)

    def flushed(self, weak_readers_only=False):
        """All keys are gone."""
        if not weak_readers_only:
            self.forget_all()
        for client, tracker in self.trackers.items():
            if tracker.reads_weakly or not weak_readers_only:
                self.invalidate(client, tracker, None)
                if tracker.reading and client.replies.count:
                    self.read(client, list(tracker.reading))

    # -- commands that run at another node ----------------------------------------------------

    @contextmanager
    def holding(self, client):
        """Keep a client's invalidations behind the reply of a command that runs in several steps."""
        self.held[client] = []
        try:
            yield
        finally:
            if pushes := self.held.pop(client):
                client.tell_behind(b"".join(pushes))

    def note_missed(self, client, tracker, key):
        if not client.replies.count:
            tracker.missed = None
        elif len(tracker.missed) < IN_FLIGHT_KEYS_MAX:
            tracker.missed.add(key)

    def script_has_read(self, client, keys):
        tracker = self.trackers.get(client)
        if tracker is None or tracker.missed is None:
            return
        self.read(client, keys)
        for key in keys:
            if key in tracker.missed or len(tracker.missed) == IN_FLIGHT_KEYS_MAX:
                self.invalidate(client, tracker, [key])

    def script_has_read_unknown_keys(self, client):
        tracker = self.trackers.get(client)
        if tracker is not None and tracker.missed is not None:
            self.invalidate(client, tracker, None)

    # -- telling ------------------------------------------------------------------------------

    def end_batch(self):
        changes, self.changes = self.changes, {}
        for client, by_prefix in changes.items():
            for keys in by_prefix.values():
                self.invalidate(client, self.trackers[client], keys)

    def invalidate(self, client, tracker, keys):
        """`keys` None: all of them."""
        if tracker.redirect in (0, client.id) and client.resp == 3:
            if client in self.held:
                self.held[client].append(push(keys))
            else:
                client.tell_behind(push(keys))
        elif tracker.redirect and not self.redirect(tracker.redirect, keys) and not (
                self.forward is not None and self.forward(tracker.redirect, keys)):
            report_broken(client, tracker)

    def redirect(self, id, keys):
        """Pass an invalidation to the client of this node with that id. Return False if there is none."""
        listener = self.clients.get(id)
        if listener is None:
            return False
        if listener.resp == 3:
            listener.tell_behind(push(keys))
        elif listener.subscriptions:
            listener.tell_behind(b"*3\r\n$7\r\nmessage\r\n$%d\r\n%b\r\n" % (len(CHANNEL), CHANNEL)
                                 + (b"$-1\r\n" if keys is None else names(keys)))
        return True

    def redirect_gone(self, id):
        """Another node no longer has the client with that id."""
        for client, tracker in self.trackers.items():
            if tracker.redirect == id:
                report_broken(client, tracker)


def report_broken(client, tracker):
    tracker.broken = True
    if client.resp == 3:
        client.tell_behind(b">2\r\n$21\r\ntracking-redir-broken\r\n:%d\r\n" % tracker.redirect)


def push(keys):
    return b">2\r\n$10\r\ninvalidate\r\n" + (b"_\r\n" if keys is None else names(keys))


def names(keys):
    return b"*%d\r\n" % len(keys) + b"".join([b"$%d\r\n%b\r\n" % (len(key), key) for key in keys])
