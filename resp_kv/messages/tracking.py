"""Client-side caching: a client that has read a key is told when somebody changes it.

    usual mode   the node remembers which keys a client has read, and tells it once
    BCAST        it is told of every key that begins with one of its prefixes, whether it has read it or not

What is remembered has an end: the key that was read first is taken for changed when there are too many. Keys
count by name alone, whatever their database, as in Redis.

On a cluster a read may be under way while its key changes. So it is remembered when it leaves, what is told
meanwhile stands behind its reply, and the key stays remembered. What a script reads is known only afterwards:
it is compared with the keys that have changed meanwhile. member/caching.py tells a node of changes.
"""

from contextlib import contextmanager

from resp_kv.messages.tracked.broadcasts import Broadcasts, names
from resp_kv.messages.tracked.readers import ReaderTable, each_behind
from resp_kv.messages.tracked.scripts import ScriptsInFlight
from resp_kv.shrinking import shrink

IN_FLIGHT_KEYS_MAX = 10_000    # of `Tracker.reading`
LIMIT_DIVISOR = 10             # of the node's memory limit, for the table
CHANNEL = b"__redis__:invalidate"
PUSH = b">2\r\n$10\r\ninvalidate\r\n"
ONE_KEY = PUSH + b"*1\r\n"


class Tracker:
    """How one client is told. `redirect`: the id of the client that hears it, 0: itself. `caching`: what
    CLIENT CACHING has said of the next command. The rest concerns a cluster:

    reads_weakly    it has read below a majority
    reading         {key: whether it had no copy before} of its reads in flight, unless it writes the key next
    partitions      that it has read, as bits; `whole_partitions` are those where it read a whole database
    selected        partitions that its scripts have read after a SELECT; `foreseen` are those of them that
                    were registered before its scripts in flight left
    """

    __slots__ = ("redirect", "broadcast", "opt_in", "opt_out", "no_loop", "prefixes", "caching", "broken",
                 "reads_weakly", "reading", "partitions", "whole_partitions", "selected", "foreseen")

    def __init__(self, redirect=0, broadcast=False, opt_in=False, opt_out=False, no_loop=False, prefixes=()):
        self.redirect, self.broadcast, self.no_loop = redirect, broadcast, no_loop
        self.opt_in, self.opt_out, self.prefixes = opt_in, opt_out, tuple(prefixes)
        self.caching, self.broken = None, False
        self.reads_weakly, self.reading = False, {}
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

    def __init__(self, clients, call_later):
        self.clients = clients
        self.forward = None              # on a cluster: PeerCalls.invalidate, for clients of other nodes
        self.keys_max = 0                # that are remembered; 0: any number
        self.bytes_max = 0               # the same for their memory
        self.trackers = {}               # client -> Tracker
        self.weak_readers = {}           # the same of those that read weakly
        self.redirecting = {}            # id -> the same of those that redirect to it
        self.held = {}                   # client -> [push, ...], until the end of its command
        self.table = ReaderTable(call_later)
        self.broadcasts = Broadcasts()
        self.scripts = ScriptsInFlight(self.held)

    def join(self, client, tracker):
        """A client begins to track, or goes on with a Tracker that has at least its earlier prefixes."""
        if client in self.trackers:
            self.end_redirection(client)
        self.trackers[client] = tracker
        self.broadcasts.add(client, tracker)
        if tracker.redirect:
            self.redirecting.setdefault(tracker.redirect, {})[client] = tracker
        if tracker.reads_weakly:
            self.note_weak_reader(client)

    def leave(self, client):
        """It is not told any more."""
        if client not in self.trackers:
            return
        self.end_redirection(client)
        self.broadcasts.remove(client, self.trackers.pop(client))
        shrink(self.trackers)
        self.weak_readers.pop(client, None)
        self.scripts.end(client)
        if self.trackers:
            self.table.leave(client)
        else:
            self.table.clear()

    def end_redirection(self, client):
        if id := self.trackers[client].redirect:
            del self.redirecting[id][client]
            if not self.redirecting[id]:
                del self.redirecting[id]

    def note_weak_reader(self, client):
        tracker = self.weak_readers[client] = self.trackers[client]
        tracker.reads_weakly = True

    def read(self, client, keys):
        """A transaction may have ended the tracking, or changed its mode, since it read them."""
        tracker = self.trackers.get(client)
        if tracker is not None and not tracker.broadcast:
            table = self.table
            table.add(client, keys)
            if 0 < self.keys_max < len(table.keys) or 0 < self.bytes_max < table.size:
                self.evict()

    def keep_at_most(self, keys_max):
        self.keys_max = keys_max
        self.evict()
        shrink(self.table.keys)

    def fit(self, sizing):
        """Long keys, and keys with many readers, keep to the share that an automatic `keys_max` assumes."""
        is_automatic = "tracking-table-max-keys" in sizing.automatic
        self.bytes_max = sizing.limit_bytes // LIMIT_DIVISOR if is_automatic else 0

    def evict(self):
        """Take the oldest keys for changed while the table is too large."""
        evicted = self.table.take_oldest(self.keys_max, self.bytes_max)
        for reader, keys in evicted.items():
            shrink(reader.keys)
            if (client := reader.client) is None:
                continue
            tracker = self.trackers[client]
            if tracker.redirect or client.resp != 3 or client in self.held:
                for key in keys:
                    self.invalidate(client, tracker, [key])
            else:
                client.tell_behind(each_behind(ONE_KEY, keys))
            if client.queued or client.transaction is not None:        # its reply may come after this
                self.table.add(client, [key for key in keys if key in tracker.reading])

    def changed(self, key, by, weak_readers_only=False):
        """Somebody has changed a key. `by` is that client if it is one of this node, else None."""
        if key in self.table.keys:
            self.tell_readers(key, by, weak_readers_only)
        if self.scripts.began:
            self.scripts.note(key, by, weak_readers_only)
        if self.broadcasts.listeners:
            self.broadcasts.note(key, by, weak_readers_only)

    def tell_readers(self, key, by, weak_readers_only):
        for reader in list(self.table.keys[key]):
            client = reader.client
            tracker = self.trackers.get(client)
            if tracker is None or (weak_readers_only and not tracker.reads_weakly):
                continue
            is_reading = key in tracker.reading and (client.replies.count > 0 or client.queued)
            if not is_reading:
                self.table.remove(reader, key)
            if client is by and (tracker.no_loop or (is_reading and tracker.reading[key])):
                continue                             # its only read of the key follows this write
            self.invalidate(client, tracker, [key])

    def flushed(self, weak_readers_only=False):
        """All keys are gone."""
        if not weak_readers_only:
            self.table.clear()
        for client, tracker in self.trackers.items():
            if tracker.reads_weakly or not weak_readers_only:
                self.invalidate(client, tracker, None)
                if tracker.reading and (client.replies.count or client.queued):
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

    def script_has_read(self, client, keys):
        if client not in self.scripts.began:
            return
        tracker = self.trackers[client]
        self.read(client, keys)
        for key in keys:
            if self.scripts.has_missed(client, key, tracker.reads_weakly):
                self.invalidate(client, tracker, [key])

    def script_has_read_unknown_keys(self, client):
        if client in self.scripts.began:
            self.invalidate(client, self.trackers[client], None)

    # -- telling ------------------------------------------------------------------------------

    def end_batch(self):
        for client, tracker, keys in self.broadcasts.take():
            self.invalidate(client, tracker, keys)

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
        for client, tracker in self.redirecting.get(id, {}).items():
            report_broken(client, tracker)


def report_broken(client, tracker):
    tracker.broken = True
    if client.resp == 3:
        client.tell_behind(b">2\r\n$21\r\ntracking-redir-broken\r\n:%d\r\n" % tracker.redirect)


def push(keys):
    return PUSH + (b"_\r\n" if keys is None else names(keys))
