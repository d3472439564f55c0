"""Client-side caching: a client that has read a key is told when somebody changes it.

    usual mode   the node remembers which keys a client has read, and tells it once
    BCAST        it is told of every key that begins with one of its prefixes, whether it has read it or not

What is remembered has an end: the key that was read first is taken for changed when there are too many. Keys
count by name alone, whatever their database, as in Redis.

On a cluster a read may be under way while its key changes: what is told then stands behind the reply.
"""

GONE_MAX = 100                 # readers of one key that may have left, beside as many as there are clients
CHANNEL = b"__redis__:invalidate"


class Tracker:
    """How one client is told. `redirect`: the id of the client that hears it, 0: itself. `caching`: what
    CLIENT CACHING has said of the next command."""

    __slots__ = ("redirect", "broadcast", "opt_in", "opt_out", "no_loop", "prefixes", "caching", "broken")

    def __init__(self, redirect=0, broadcast=False, opt_in=False, opt_out=False, no_loop=False, prefixes=()):
        self.redirect, self.broadcast, self.no_loop = redirect, broadcast, no_loop
        self.opt_in, self.opt_out, self.prefixes = opt_in, opt_out, tuple(prefixes)
        self.caching, self.broken = None, False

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

    def leave(self, client):
        """It is not told any more. (What it has read is forgotten when it changes, or nobody is left.)"""
        self.trackers.pop(client, None)
        self.changes.pop(client, None)
        if not self.trackers:
            self.readers.clear()

    def read(self, client, keys):
        for key in keys:
            readers = self.readers.setdefault(key, {})
            readers[client.id] = None
            if len(readers) > GONE_MAX + 2 * len(self.clients):
                self.readers[key] = {id: None for id in readers if id in self.clients}
        self.keep_at_most(self.keys_max)

    def keep_at_most(self, keys_max):
        self.keys_max = keys_max
        while 0 < keys_max < len(self.readers):
            self.forget(next(iter(self.readers)), None)

    def changed(self, key, by):
        """Somebody has changed a key; `by` None: nobody did, it has expired."""
        self.forget(key, by)
        for client, tracker in self.trackers.items():
            if tracker.broadcast and not (tracker.no_loop and client is by):
                for prefix in tracker.prefixes or (b"",):
                    if key.startswith(prefix):
                        self.changes.setdefault(client, {}).setdefault(prefix, {})[key] = None
                        client.tell(b"")             # (it hears more at the end of the batch)

    def forget(self, key, by):
        for id in self.readers.pop(key, ()):
            client = self.clients.get(id)
            tracker = self.trackers.get(client)
            if tracker is not None and not tracker.broadcast and not (tracker.no_loop and client is by):
                self.invalidate(client, tracker, [key])

    def flushed(self):
        """All keys are gone."""
        self.readers.clear()
        for client, tracker in self.trackers.items():
            self.invalidate(client, tracker, None)

    def end_batch(self):
        changes, self.changes = self.changes, {}
        for client, by_prefix in changes.items():
            for keys in by_prefix.values():
                self.invalidate(client, self.trackers[client], keys)

    def invalidate(self, client, tracker, keys):
        """`keys` None: all of them."""
        if tracker.redirect in (0, client.id) and client.resp == 3:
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
            listener.tell(push(keys))
        elif listener.subscriptions:
            listener.tell(b"*3\r\n$7\r\nmessage\r\n$%d\r\n%b\r\n" % (len(CHANNEL), CHANNEL)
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
        client.tell(b">2\r\n$21\r\ntracking-redir-broken\r\n:%d\r\n" % tracker.redirect)


def push(keys):
    return b">2\r\n$10\r\ninvalidate\r\n" + (b"_\r\n" if keys is None else names(keys))


def names(keys):
    return b"*%d\r\n" % len(keys) + b"".join([b"$%d\r\n%b\r\n" % (len(key), key) for key in keys])
