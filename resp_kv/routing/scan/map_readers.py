"""Remembers which programs have read the map of slots (docs/decisions/0034-cluster-clients.md).

A cluster client reads the map over one connection to one node, and then works over other connections. So a
node remembers the *origin* of each client that reads the map, which is its host and the name of its library,
and the masters that it was told. That shows whether a cluster client may not know of a master (shares.py).

A program counts as running for GRACE_MS, and then while a connection from that time stays open. A map is
forgotten once all connections that were told it have been told another.
"""

import json
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NamedTuple

from cluster.timing import timers

GRACE_MS = 10_000
START_MS = 2000                # in which a program that has read the map connects to the masters
ORIGINS_MAX = 10_000
MAPS_MAX = 8                   # of one origin
HOLDERS_MAX = 64               # of one map; beyond that it is never forgotten
UNCOUNTED = -1
LIBRARY_BYTES_MAX = 64


class Reading(NamedTuple):
    """A map that an origin was told, as nodes report it to each other."""

    masters: frozenset[int]
    age_ms: int
    is_running: bool           # the program that read it seems to run still
    is_refresh: bool           # it was told to a program that had a map already


@dataclass(slots=True)
class ToldMap:
    connected_ms: int          # when the first connection was made that has read it
    told_ms: int               # when it was read last
    is_refresh: bool
    holders: set[int]          # the ids of the connections, open or not, that were told no other map since


class MapReaders:
    """`may_hold(connection, masters)` says whether a connection can belong to a program with that map."""

    def __init__(self, node: Any, may_hold: Callable[[Any, frozenset[int]], bool]) -> None:
        self.node, self.may_hold = node, may_hold
        self.ids: set[int] = set()       # of the connections that have read the map themselves
        self.origins: OrderedDict[bytes, dict[frozenset[int], ToldMap]] = OrderedDict()  # both oldest first

    def note(self, client: Any) -> None:
        """Note that a connection reads the map."""
        if len(self.ids) > 2 * len(self.node.clients):
            self.ids.intersection_update(self.node.clients)
        self.ids.add(client.id)

    def note_origin(self, client: Any, masters: frozenset[int], *, is_refresh: bool) -> None:
        """Note that the program behind a connection has learnt of these masters."""
        origin = origin_of(client)
        told = ToldMap(client.created_ms, self.node.monotonic_ms, is_refresh, set())
        maps = self.origins[origin] = self.origins.pop(origin, {})
        if (before := maps.pop(masters, None)) is not None:
            told.holders = before.holders
            if self.is_running(origin, masters, before):
                told.connected_ms = min(told.connected_ms, before.connected_ms)
                told.is_refresh |= before.is_refresh
        for other in list(maps):
            maps[other].holders.discard(client.id)
            if not maps[other].holders:
                del maps[other]
        told.holders.add(client.id if len(told.holders) < HOLDERS_MAX else UNCOUNTED)
        maps[masters] = told
        if len(maps) > MAPS_MAX:
            del maps[next(iter(maps))]
        if len(self.origins) > ORIGINS_MAX:
            self.origins.popitem(last=False)

    def readings_of(self, origin: bytes) -> list[Reading]:
        now_ms = self.node.monotonic_ms
        return [Reading(masters, now_ms - told.told_ms, self.is_running(origin, masters, told),
                        told.is_refresh) for masters, told in self.origins.get(origin, {}).items()]

    def forget_refreshes(self) -> None:
        """A master has appeared, of which no earlier refresh has told."""
        for maps in self.origins.values():
            for told in maps.values():
                told.is_refresh = False

    def is_running(self, origin: bytes, masters: frozenset[int], told: ToldMap) -> bool:
        until_ms = told.told_ms + GRACE_MS
        return self.node.monotonic_ms <= until_ms or any(
            told.connected_ms <= client.created_ms <= until_ms and origin_of(client) == origin
            and self.may_hold(client, masters) for client in self.node.clients.values())

    def is_first_after(self, client: Any, reading: Reading) -> bool:
        """Return whether this is the first connection that its origin has opened here, just after a reading.
        That is how a program starts."""
        told_ms, origin = self.node.monotonic_ms - reading.age_ms, origin_of(client)
        report_ms = self.node.cluster.coordinator.env.timers.anywhere(timers.MAP_REPORT)
        return told_ms - report_ms <= client.created_ms <= told_ms + START_MS and not any(
            other.created_ms >= told_ms and other.id < client.id and other.id not in self.ids
            and other.on_cluster_port == client.on_cluster_port and origin_of(other) == origin
            for other in self.node.clients.values())


def origin_of(client: Any) -> bytes:
    """Return a client's host and library, as bytes that are the same at every node."""
    host = client.addr.rpartition(":")[0].strip("[]")
    # A client that starts at "localhost" may come by IPv6, and is then told IPv4 addresses.
    return b"%s %s" % (b"127.0.0.1" if host == "::1" else host.encode(), client.lib_name[:LIBRARY_BYTES_MAX])


def encoded_readings(readings: list[Reading]) -> bytes:
    """Return a RESP status with JSON."""
    return b"+%b\r\n" % json.dumps([[sorted(masters), *rest] for masters, *rest in readings]).encode()


def decoded_readings(reply: bytes | None) -> list[Reading]:
    """Return the readings in another node's reply; none if that is missing, an error or damaged."""
    try:
        return [Reading(frozenset(map(int, masters)), int(age_ms), bool(is_running), bool(is_refresh))
                for masters, age_ms, is_running, is_refresh in json.loads((reply or b"")[1:])]
    except (ValueError, TypeError):
        return []
