"""Client-side caching on a cluster: each node hears from all replicas which keys have changed.

    L   with CACHED_KIND (relay.py): clients of the sender keep copies of what they read
    B   with CACHED_KIND, key: b"" or "all", body: (size:u32 key)*, what the sender's replicas have stored

Every replica tells of a key when it has stored it. So a client that is told by the first, and reads again
before the others have it, is told once more. What a broken connection has swallowed, or one that took no
more, nobody knows: then all keys count as changed.

A key that expires is changed by nobody. Its replicas tell of that separately (shell/expiry/votes.py).
"""

from struct import pack, unpack_from

from cluster.bus.wire import BadFrame
from cluster.placement.keys import named_in
from cluster.storage.changed_keys import EVERYTHING
from resp_kv.messages.channels import CACHED_KIND

ALL = b"all"


class Caching:
    """`observers` are those of the Node, with the clients that keep copies."""

    def __init__(self, relay, observers, coordinator):
        self.relay, self.observers, self.tracking = relay, observers, observers.tracking
        self.replica = coordinator.replica
        self.owed = set()                # members that have missed something
        self.doubted = set()             # members of which this node may have missed something
        relay.caching = self

    @property
    def is_wanted(self):
        """Whether clients of this node keep copies."""
        return bool(self.tracking.trackers)

    def look(self):
        """Somebody begins to listen, or listens no more."""
        self.observers.others_track = any(kinds & CACHED_KIND for kinds in self.relay.listening.values())
        self.observers.update()
        self.replica.watch(self.is_wanted or self.observers.others_track)

    # -- what has changed here ----------------------------------------------------------------

    def tell(self):
        """At the end of a turn in which something was written here."""
        touched = self.replica.take_touched()
        everything = EVERYTHING in touched
        keys = [] if everything else list(dict.fromkeys(map(named_in, touched)))
        body = b"".join([pack("<I", len(key)) + key for key in keys])
        for member, kinds in self.relay.listening.items():
            if kinds & CACHED_KIND:
                self.send(member, ALL if everything or member in self.owed else b"", body)
        if self.is_wanted:
            self.changed(everything, keys)

    def send(self, member, whole, body=b""):
        if self.relay.send_one(member, CACHED_KIND, whole, b"" if whole else body):
            self.owed.discard(member)
        else:
            self.owed.add(member)

    def tick(self):
        for member in list(self.owed):
            if self.relay.listening.get(member, 0) & CACHED_KIND:
                self.send(member, ALL)
            else:
                self.owed.discard(member)          # it takes all for changed when it is back

    # -- what has changed elsewhere -----------------------------------------------------------

    def heard(self, whole, body):
        """Raises BadFrame."""
        keys, at = [], 0
        while at < len(body):
            size = unpack_from("<I", body, at)[0] if at + 4 <= len(body) else len(body)
            if at + 4 + size > len(body):
                raise BadFrame("damaged names of keys")
            keys.append(body[at + 4:at + 4 + size])
            at += 4 + size
        self.changed(bool(whole), keys)

    def changed(self, everything, keys):
        if everything:
            self.tracking.flushed()
        for key in keys:
            self.tracking.changed(key, None)

    def lost(self, member):
        """There is no connection from it any more."""
        if self.is_wanted:
            self.doubted.add(member)
            self.tracking.flushed()

    def confirmed(self, member):
        """It tells this node of changes from now on."""
        if member in self.doubted:
            self.doubted.discard(member)
            self.tracking.flushed()
