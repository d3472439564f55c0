"""The dots that purges of expired fields have given to hashes at this leader.

MOVE and MIGRATE delete a key only if nobody has written it since it was copied. A purge is a write, but it
changes nothing that a client can see, and the copy loses the same fields by itself. So it must not count.

All this is in memory only, and bounded. A purge that is not known here counts as a change, which is safe. A
run that is never committed adds a dot that nobody will see.
"""

from collections.abc import Hashable
from typing import Any

from cluster.placement.keys import stored_key
from cluster.versions.state import winner
from resp_kv.node.watches import Place

KEYS_MAX, KEY_BYTES_MAX, DOTS_MAX = 1000, 1024, 32


def written_dot(keyspace: Any, key: bytes) -> tuple[int, int, int] | None:
    """Return what names the last write of a key in a job's keyspace. Unlike `Database.dot`, it stays the same
    when deadlines pass. Raises NeedsDisk."""
    last = winner(keyspace.view.state(stored_key(keyspace.database, key)))
    return None if last is None else (last.hlc, last.actor, last.annotation)


class PurgedHashes:
    """`dots` has the last ones of each hash that have only purges between them."""

    def __init__(self) -> None:
        self.dots: dict[Place, list[Hashable]] = {}        # the hash that was purged last is at the end

    def note(self, place: Place, before: Hashable, after: Hashable) -> None:
        """A purge has replaced the dot `before` of a hash by `after`."""
        if before == after or len(place[1]) > KEY_BYTES_MAX:
            return
        dots = self.dots.pop(place, [])
        self.dots[place] = [*(dots[1 - DOTS_MAX:] if before in dots else [before]), after]
        if len(self.dots) > KEYS_MAX:
            del self.dots[next(iter(self.dots))]

    def was_only_purged(self, place: Place, copied_dot: Hashable, dot: Hashable) -> bool:
        dots = self.dots.get(place, ())
        return copied_dot in dots and dot in dots
