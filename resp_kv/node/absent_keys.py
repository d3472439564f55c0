"""The keys of whole databases that WATCH has found absent at this leader, so that a flush does not end it.

On a cluster a flush gives every key of its database a new dot, and EXEC compares dots. In Redis a flush ends
a WATCH only if the key was there. So the leader looks at these keys just before a flush, and notes the new
dot of each that is unchanged.
"""

from collections.abc import Hashable
from typing import Any

from cluster.placement.databases import is_whole
from resp_kv.node.equivalent_dots import EquivalentDots


class AbsentKeys(EquivalentDots):
    """`dots` has those that each key has had since it was watched, with only flushes in between."""

    def note_watch(self, client: Any, key: bytes, dot: Hashable) -> None:
        """Raises NeedsDisk."""
        if is_whole(client.keyspace.database) and not client.keyspace.exists(key):
            self.note((client.db, key), dot, dot)

    def flush(self, client: Any) -> None:
        """Flush the client's database. Raises NeedsDisk and StoreError."""
        keyspace = client.keyspace
        watched = [key for db, key in self.dots if db == client.db]
        keyspace.need(watched)
        before = {key: keyspace.dot(key) for key in watched}
        keyspace.flush()
        for key, dot in before.items():
            place = client.db, key
            if dot in self.dots[place]:
                self.note(place, dot, keyspace.dot(key))
            else:
                del self.dots[place]
