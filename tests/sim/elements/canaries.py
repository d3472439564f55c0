"""Bugs of collections, made on purpose: each is a keyspace or a handler that breaks one rule."""

from cluster.atomic.keyspace_view import KeyspaceView
from cluster.collections.list import MIDDLE
from cluster.collections.stream import READ


class Thorough(KeyspaceView):
    """Who removes the last element deletes all that is older, seen or not."""

    def keep(self, key, value):
        super().keep(key, value)
        if not len(value):
            self.put_blind(key, b"", tombstone=True)
        return 0


class Peeking(KeyspaceView):
    """Removals are not stored."""

    def keep(self, key, value):
        value.changed = {subkey: text for subkey, text in value.changed.items() if text is not None}
        return super().keep(key, value)


class Counting(KeyspaceView):
    """Positions in a list do not name their writer, and come from what it has read."""

    def keep(self, key, value):
        position = (MIDDLE + (self.dot(key) or (1,))[0]).to_bytes(8, "big") + bytes(8)
        value.changed = {subkey if text is None else position: text for subkey, text in value.changed.items()}
        return super().keep(key, value)


class Uniform(KeyspaceView):
    """Every coordinator of a stream counts its ids as the first replica does."""

    def rank(self, key):
        return 0


class Skipping(KeyspaceView):
    """A group knows only its last delivered id."""

    def keep(self, key, value):
        value.changed = {subkey: text[:READ.size] if subkey[:1] == b"g" else text
                         for subkey, text in value.changed.items()}
        return super().keep(key, value)


class Sticky(KeyspaceView):
    """A large collection keeps its deadline after PERSIST."""

    def annotate(self, key, record, deadline_ms):
        if deadline_ms or not record.head.spread:
            super().annotate(key, record, deadline_ms)


def delete_if_small(delete, client, args):
    """DEL of a large collection writes nothing."""
    record = client.keyspace.record(args[1])
    return 1 if record is not None and record.head.spread else delete(client, args)


KEYSPACES = {"thorough": Thorough, "peeking": Peeking, "counting": Counting, "uniform": Uniform,
             "skipping": Skipping, "sticky": Sticky}
