"""The shares of KEYS and DBSIZE, whose replies a cluster client adds up.

Each key has to be listed by exactly one of the masters that the client asks. A master cannot tell which map
is behind a connection: programs of one origin (map_readers.py) may have an old and a new one. So all masters
divide the partitions in a way that is right for every map that the origin may hold. Only the masters that are
in all these maps list anything, and a node that has joined or returned since lists nothing. They agree,
because each decides by the same reports of all nodes, and not by its connection.

An old map counts until the origin has read a newer one, its program seems to have ended, and every connection
of the origin that is older than the new master has been used or closed. After a return it also counts
for UNSEEN_MS, because redis-py keeps no connection open until its first command. Such an *unseen* program has
most likely ended, so it never makes a key count twice.

SCAN keeps to shares.py, where a master always lists its own slots. A walk over all masters may take hours,
and would miss keys if the division changed between two of them.
"""

import re
from typing import NamedTuple

from resp_kv.routing.scan.map_readers import Reading, decoded_readings, encoded_readings, origin_of
from resp_kv.routing.scan.shares import Awareness, Share, Shares, is_redirected

UNSEEN_MS = 3_600_000
HASH_TAG = re.compile(rb"[^{]*\{[^}]+\}")


class Report(NamedTuple):
    """What nodes know of an origin."""

    readings: list[Reading]
    has_idle: bool             # a connection has shown nothing since the last master appeared
    unseen: frozenset[Reading] = frozenset()       # those whose programs may run without any connection

    def with_unseen(self) -> "Report":
        """Return the report in which these programs count as running."""
        return Report([reading._replace(is_running=True) if reading in self.unseen else reading
                       for reading in self.readings], self.has_idle)


def is_total(command: str, args: list[bytes]) -> bool:
    """Return whether a command gets these shares. A client may send KEYS with a hash tag to the master of
    that slot alone, which therefore has to list it."""
    return command == "dbsize" or (command == "keys" and not HASH_TAG.match(args[1]))


def total_share(shares: Shares, report: Report) -> Share | None:
    """Return this node's partitions, or None if the origin's maps are not known."""
    if not report.readings:
        return None
    held = held_maps(report.with_unseen(), shares.masters)
    if not shares.masters.intersection(*held):
        held = held_maps(report, shares.masters)
    listers = shares.masters.intersection(*held)
    if listers == shares.masters:
        return shares.own
    if not listers:                # no division suits all maps, so keys are repeated rather than left out
        return tuple(sorted(set(shares.own).union(*map(shares.taken_over, held))))
    return tuple(sorted([*shares.own, *shares.taken_over(listers)])) if shares.roster.me in listers else ()


def held_maps(report: Report, masters: frozenset[int]) -> set[frozenset[int]]:
    return {reading.masters for reading in report.readings if is_held(reading, report, masters)}


def is_held(old: Reading, report: Report, masters: frozenset[int]) -> bool:
    return old.is_running or report.has_idle or not any(
        reading.age_ms <= old.age_ms and masters - old.masters <= reading.masters
        for reading in report.readings)


def own_report(shares: Shares, origin: bytes) -> bytes:
    """Return a RESP status: 1 or 0 for `has_idle`, the same for each reading that is unseen, and
    the readings."""
    has_idle = bool(shares.newcomers) and any(
        client.pipeline is not None and client.pipeline.redirection.awareness == Awareness.IDLE
        and is_redirected(client) and origin_of(client) == origin for client in shares.node.clients.values())
    readings = shares.readers.readings_of(origin)
    unseen = b"".join([b"%d" % may_run_unseen(shares, origin, reading) for reading in readings])
    return b"+%d%b %b" % (has_idle, unseen, encoded_readings(readings)[1:])


def may_run_unseen(shares: Shares, origin: bytes, reading: Reading) -> bool:
    """Return whether a map lacks a returned node, and its program may run without any connection. An origin
    without a library is left out: it may be redis-cli, which ends at once."""
    return (reading.age_ms < UNSEEN_MS and not origin.endswith(b" ")
            and not shares.have_failed.isdisjoint(shares.masters - reading.masters))


def joined_reports(replies: list[bytes | None]) -> Report:
    """Return what all nodes have answered. A reply that is missing, an error or damaged says nothing."""
    readings: list[Reading] = []
    unseen: set[Reading] = set()
    has_idle = False
    for reply in filter(None, replies):
        flags, _, text = reply.partition(b" ")
        own = decoded_readings(b"+" + text)
        readings += own
        unseen.update(reading for reading, flag in zip(own, flags[2:], strict=False) if flag == ord("1"))
        has_idle |= flags.startswith(b"+1")
    return Report(readings, has_idle, frozenset(unseen))
