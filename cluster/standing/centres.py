"""Each data centre as this node sees it: how far away it is, and what this node has yet to bring it.

The *backlog* of a centre is what it would lack if this node vanished now. It consists of hints, and of
writes that clients have had acknowledged, but a replica there has not. A write counts once for each replica.
Writes whose hints were dropped are not in it; their replicas count as behind (review.py).
"""

from collections.abc import Iterator
from statistics import median_low
from typing import Any, NamedTuple

from cluster.requests.write import Write

UNKNOWN = -1


class Centre(NamedTuple):
    name: str
    round_trip_ms: float       # to the members there that this node reaches, or UNKNOWN
    backlog: int
    backlog_age_ms: int        # of its oldest write


def centres_of(coordinator: Any) -> list[Centre]:
    """Return all data centres by name, or none if there is only one."""
    roster = coordinator.roster
    members: dict[str, list[int]] = {}
    for member, dc in enumerate(roster.dcs):
        if member not in coordinator.hints.gone:
            members.setdefault(dc, []).append(member)
    if len(members) < 2:
        return []
    counts, ages_ms = dict.fromkeys(roster.dcs, 0), dict.fromkeys(roster.dcs, 0)
    for member, count, age_ms in owed_writes(coordinator):
        dc = roster.dcs[member]
        counts[dc] += count
        ages_ms[dc] = max(ages_ms[dc], age_ms)
    return [Centre(dc, round_trip_ms(coordinator, members[dc]), counts[dc], ages_ms[dc])
            for dc in sorted(members)]


def round_trip_ms(coordinator: Any, members: list[int]) -> float:
    roster, round_trips = coordinator.roster, coordinator.env.round_trips
    measured = [round_trips.measured_ms(member) for member in members
                if member != roster.me and roster.is_alive(member)]
    known = [each for each in measured if each is not None]
    return float(round(median_low(known), 1)) if known else UNKNOWN


def owed_writes(coordinator: Any) -> Iterator[tuple[int, int, int]]:
    """Yield (member, number of writes, age of the oldest in ms)."""
    for member, count, _, age_ms, *_ in coordinator.hints.table():
        yield member, count, age_ms
    for request in coordinator.requests.pending.values():
        if isinstance(request, Write):
            yield from unconfirmed(request, coordinator.env.monotonic_ms)


def unconfirmed(write: Any, now_ms: int) -> Iterator[tuple[int, int, int]]:
    is_answered = write.result != 0
    if is_answered and write.tally.acks and write.plan.partition >= 0:         # others hand over hints
        missing = write.tally.missing(write.plan.everywhere)
        for position, member in enumerate(write.plan.replicas):
            if missing >> position & 1:
                yield member, 1, now_ms - write.began_ms
