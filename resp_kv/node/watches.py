"""Keeps the WATCH of a missing key exact, although tombstones are purged.

EXEC compares the dots of the watched keys. A key that came and went has a new dot only while its tombstone
lasts, and one that was deleted before its WATCH loses its dot when that tombstone goes. So the watch of a
missing key is a `Missing`, which also says since when nothing can have happened to the key unseen.

Once a second the client's node *renews* these watches: it looks at their keys again, and either ends a watch
or advances its time. That goes on while a transaction across slots waits for its turn. Nothing from that time
on may have been purged when EXEC runs:

    a node that is alone   compacts nothing from `held_hlc` on
    a cluster              purges only below a line that repair moves, at least seconds behind the clock. The
                           leader checks that line (routing/execute/watching.py)
"""

from collections import deque
from functools import partial
from typing import Any, NamedTuple

from cluster.errors import StoreError
from cluster.placement.keys import KEY_BYTES_MAX, stored_key, unit_of
from cluster.versions.state import winner

RENEWAL_MS = 1000
KEYS_AT_ONCE = 200                 # in one turn, or in one job
CHANGED = 0, 0, 0, False           # in place of what WATCH saw: no key has this dot

Dot = tuple[int, int, int, bool]   # see Database.dot
Place = tuple[int, bytes]          # logical database and key


class Missing(NamedTuple):
    """What WATCH saw of a key that does not exist. Any write that it has not seen is from `since_hlc` on."""

    dot: Dot | None
    since_hlc: int


def written_dot(keyspace: Any, key: bytes) -> tuple[int, int, int] | None:
    """Return what names the last write of a key in a job's keyspace. Unlike `Database.dot`, it stays the same
    when deadlines pass. Raises NeedsDisk."""
    last = winner(keyspace.view.state(stored_key(keyspace.database, key)))
    return None if last is None else (last.hlc, last.actor, last.annotation)


def look_at(keyspace: Any, key: bytes, since_hlc: int) -> Dot | Missing | None:
    """Return what WATCH notes of a key. Raises NeedsDisk."""
    dot: Dot | None = keyspace.dot(key)
    return dot if keyspace.exists(key) else Missing(dot, since_hlc)


def is_unchanged(keyspace: Any, key: bytes, seen: Dot | Missing | None) -> bool:
    """Return whether a key shows no write since WATCH has `seen` it. A purge leaves a missing key no dot, or
    the older one of a flush. Raises NeedsDisk."""
    dot: Dot | None = keyspace.dot(key)
    if not isinstance(seen, Missing):
        return dot == seen
    return dot is None or (seen.dot is not None and dot[:3] <= seen.dot[:3] and not keyspace.exists(key))


def renewal_of(earlier: Missing, seen: Any) -> Any:
    """Keep the greater dot: a replica may still have a tombstone that the one which was asked has purged."""
    if isinstance(seen, Missing) and earlier.dot is not None and (seen.dot is None or seen.dot < earlier.dot):
        return Missing(earlier.dot, seen.since_hlc)
    return seen


def missing_keys(client: Any) -> dict[Place, Missing]:
    if client.closed:
        return {}
    return {place: seen for place, seen in client.watched.items() if isinstance(seen, Missing)}


class Watches:
    """`clients` are those of the `node` that may watch a missing key."""

    def __init__(self, node: Any) -> None:
        self.node, self.shared = node, node.keyspaces[0].shared
        self.clients: dict[Any, None] = {}
        self.held_hlc: int | None = None           # no Missing is older; None while no renewal is due
        self.due: deque[tuple[Any, dict[Place, Missing]]] = deque()
        self.asked: set[tuple[Any, Place]] = set()         # a client, and the first key of a renewal

    def add(self, client: Any, seen: dict[Place, Any]) -> None:
        """A client watches these keys too. The first look at a key is the one that counts."""
        for place, one in seen.items():
            if client.watched.setdefault(place, one) is one and isinstance(one, Missing):
                self.clients[client] = None
                if self.held_hlc is None:
                    self.node.host.call_later(RENEWAL_MS, self.begin_renewals)
                self.held_hlc = min(self.held_hlc or one.since_hlc, one.since_hlc)

    def purge_limit(self, below_hlc: int) -> int:
        """Return below which timestamp a compaction may purge, given what it might without the watches."""
        return below_hlc if self.held_hlc is None else min(below_hlc, self.held_hlc)

    # -- renewals, one in each turn -----------------------------------------------------------

    def begin_renewals(self) -> None:
        for client in self.clients:
            groups: dict[tuple[int, int], dict[Place, Missing]] = {}
            for place, seen in missing_keys(client).items():
                group = self.group_of(place)
                if group not in groups or len(groups[group]) == KEYS_AT_ONCE:
                    groups[group] = {}
                    self.due.append((client, groups[group]))
                groups[group][place] = seen
        self.renew_next()

    def group_of(self, place: Place) -> tuple[int, int]:
        """Keys of one group can be looked at in one step."""
        db, key = place
        if not self.node.traffic.replicated:
            return db, 0
        return db, unit_of(stored_key(self.node.keyspaces[db].database, key[:KEY_BYTES_MAX]))

    def renew_next(self) -> None:
        while self.due:
            client, watched = self.due.popleft()
            if client.closed or not client.watched or (client, next(iter(watched))) in self.asked:
                continue
            self.asked.add((client, next(iter(watched))))
            self.node.host.call_later(1, self.renew_next)      # one that waits for a held key delays no other
            then = partial(self.renewed, client, watched)
            if self.node.traffic.replicated:
                self.node.others.renew_watch(client, watched, then)
            else:
                then({place: self.look_again(place, seen) for place, seen in watched.items()})
            return
        self.end_renewals()

    def renewed(self, client: Any, watched: dict[Place, Missing], found: dict[Place, Any]) -> None:
        """`found` lacks the keys that could not be read. The client may have begun another watch by now."""
        self.asked.remove((client, next(iter(watched))))
        for place, seen in found.items():
            if client.watched.get(place) is watched[place]:
                client.watched[place] = renewal_of(watched[place], seen)

    def end_renewals(self) -> None:
        oldest = {client: min(seen.since_hlc for seen in watched.values())
                  for client in self.clients if (watched := missing_keys(client))}
        self.clients = dict.fromkeys(oldest)
        self.held_hlc = min(oldest.values(), default=None)
        if oldest:
            self.node.host.call_later(RENEWAL_MS, self.begin_renewals)

    # -- on a single node ---------------------------------------------------------------------

    def look_again(self, place: Place, seen: Dot | Missing | None, is_swapped: bool = False) -> Any:
        """Return what a watch is from now on. If its database `is_swapped`, earlier dots say nothing."""
        keyspace, key = self.node.keyspaces[place[0]], place[1]
        try:
            now = self.shared.on_the_spot(look_at, keyspace, key, self.shared.clock.last + 1)
            if is_swapped and isinstance(seen, Missing):
                return now if isinstance(now, Missing) else CHANGED
            return now if self.shared.on_the_spot(is_unchanged, keyspace, key, seen) else CHANGED
        except StoreError:
            return CHANGED

    def before_keys_vanish(self) -> None:
        """Call it before a flush or a SWAPDB, which leave no tombstone of a key that has been created."""
        if self.node.traffic.replicated:   # there a flush changes the dots of absent keys: absent_keys.py
            return
        for client in self.clients:
            for place, seen in missing_keys(client).items():
                client.watched[place] = self.look_again(place, seen)

    def after_swap(self, *databases: int) -> None:
        """A second SWAPDB would bring the old dots back."""
        for client in self.node.clients.values():
            for place, seen in list(client.watched.items()):
                if place[0] in databases:
                    client.watched[place] = self.look_again(place, seen, is_swapped=True)
