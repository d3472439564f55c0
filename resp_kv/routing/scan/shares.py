"""The partitions that this node lists for a cluster client: its share.

A cluster client asks the masters of its own map, and only MOVED makes it read a new one. So it does not ask a
node that has joined or returned since. The masters that it knows then list that node's partitions as well,
each partition at exactly one of them. KEYS and DBSIZE come here only where totals.py gives no share.

Programs on one host with one library share an origin (map_readers.py), so a node cannot always tell whose map
is the old one. In doubt a key is listed twice, never left out. An old map is disregarded only if the origin
has read a newer one, and

    a program that starts     the connection is the origin's first one here since that reading, and came
                              right after it
    DBSIZE, RANDOMKEY         always, unless the connection is an old one on cluster-client-port and only
                              programs that have started since were told the newer map
    on cluster-client-port    the connection has used keys since the node appeared, so MOVED will reach it.
                              After a join, also if it was opened since or the newer map was a refresh.
                              After a return, which costs no key in Redis Cluster, only if it was opened
                              since; for SCAN, which may repeat keys, the old map's program must have ended
    on an ordinary port       the program that read the old map has ended

The cursor of a SCAN carries a tag for the share with which it began, so a change of the map in the middle
loses no key. A node that does not know the tag goes on over all partitions.
"""

from enum import IntEnum
from typing import Any
from zlib import crc32

from resp_kv.commands.keys.scanning import SHARE_TAGS
from resp_kv.routing.scan.map_readers import MapReaders, Reading

SHARES_MAX = 256               # that cursors may refer to
LISTING = ("keys", "scan")

Share = tuple[int, ...]        # partitions, ascending


class Awareness(IntEnum):
    """What a connection has shown since the last node appeared in the map."""

    IDLE = 0
    OPENED = 1
    USED_KEYS = 2
    INFORMED = 3               # it has read the map, or was redirected to that node


class Shares:
    def __init__(self, node: Any, roster: Any) -> None:
        self.node, self.roster, self.readers = node, roster, MapReaders(node, self.may_hold)
        self.own: Share = ()
        self.masters: frozenset[int] = frozenset()
        self.newcomers: frozenset[int] = frozenset()     # the masters that have appeared last
        self.newcomers_ms = 0
        self.have_failed: frozenset[int] = frozenset()
        self.tags: dict[Share, int] = {}                 # the oldest first
        self.by_tag: dict[int, Share] = {}

    def masters_changed(self) -> bool:
        """Follow the map of slots. Return whether it names a node that the last one did not."""
        masters, before, me = self.node.cluster.masters, self.masters, self.roster.me
        self.own = tuple([partition for partition, master in enumerate(masters) if master == me])
        self.masters = frozenset(masters) - {None}
        self.have_failed |= self.node.cluster.down | self.node.cluster.waiting
        has_newcomers = bool(before) and not self.masters <= before
        if has_newcomers:
            self.newcomers, self.newcomers_ms = self.masters - before, self.node.monotonic_ms
            self.readers.forget_refreshes()
        return has_newcomers

    def is_settled(self, client: Any) -> bool:
        """Return whether a cluster client certainly knows all masters."""
        return not self.newcomers or client.pipeline.redirection.awareness == Awareness.INFORMED

    def may_hold(self, client: Any, masters: frozenset[int]) -> bool:
        """Return whether a connection can belong to a cluster client that knows only these masters."""
        if client.pipeline is None or not (
                client.on_cluster_port or client.id in self.readers.ids
                or client.pipeline.redirection.is_always):
            return False
        if self.newcomers <= masters:
            return True
        enough = Awareness.USED_KEYS if is_redirected(client) else Awareness.INFORMED
        return bool(client.pipeline.redirection.awareness < enough)

    def share_for(self, client: Any, command: str, readings: list[Reading]) -> Share:
        """Return the partitions to list for a client whose origin was told these maps."""
        held = {reading.masters for reading in readings if not self.masters <= reading.masters
                and not self.is_replaced(reading, readings, client, command)}
        if not held:
            return self.own
        return tuple(sorted(set(self.own).union(*map(self.taken_over, held))))

    def is_replaced(self, old: Reading, readings: list[Reading], client: Any, command: str) -> bool:
        newer = [reading for reading in readings
                 if reading.age_ms <= old.age_ms and self.masters - old.masters <= reading.masters]
        if not newer:
            return False
        awareness = client.pipeline.redirection.awareness
        if client.created_ms >= self.newcomers_ms and any(
                self.readers.is_first_after(client, reading) for reading in newer):
            return True
        if not is_redirected(client):
            return command not in LISTING or not old.is_running
        if awareness >= Awareness.USED_KEYS:
            return True
        is_new = bool(awareness == Awareness.OPENED)
        if command not in LISTING or self.have_failed.isdisjoint(self.masters - old.masters):
            return is_new or any(reading.is_refresh for reading in newer)
        return is_new and (command == "keys" or not old.is_running)

    def taken_over(self, known: frozenset[int]) -> list[int]:
        """Return the partitions of other masters that this node lists for a client that knows only these."""
        view, asked, me = self.node.cluster, known & self.masters, self.roster.me
        fallback = min(asked, default=me)
        return [partition for partition, replicas in enumerate(view.document.placement)
                if view.masters[partition] not in (*known, None)
                and next((member for member in replicas if member in asked), fallback) == me]

    def tag_of(self, share: Share) -> int:
        """Return the number that stands for a share in cursors. It is the same after a restart."""
        tag = self.tags.get(share)
        if tag is None:
            tag = self.tags[share] = SHARE_TAGS[crc32(repr(share).encode()) % len(SHARE_TAGS)]
            self.by_tag[tag] = share
            if len(self.tags) > SHARES_MAX:
                self.by_tag.pop(self.tags.pop(next(iter(self.tags))), None)
        return tag


def is_redirected(client: Any) -> bool:
    """Return whether a connection is certainly a cluster client's, and gets every MOVED."""
    return bool(client.on_cluster_port and client.pipeline.redirection.is_always)
