"""The table of data centres in `resp-kv status`, summed up from the INFO of all nodes that answer."""

import re
from collections.abc import Mapping, Sequence
from statistics import median_low
from typing import Any, NamedTuple

from resp_kv.cli.output import print_table
from resp_kv.printable import printable
from resp_kv.resp.info import pairs_in

FIELD = re.compile(r"data_centre\d+")
SEPARATORS = ",="              # which INFO escapes in a name
COLUMNS = ("dc", "nodes up", "round trip", "backlog", "oldest", "partitions behind")


class Centre(NamedTuple):
    """A backlog is None while a node that answers reports none for this centre, as when it is joining."""

    dc: str
    nodes: int
    nodes_up: int
    round_trip_ms: dict[str, float]        # from each other centre that reaches it
    backlog: int | None                    # writes that its replicas have yet to get
    backlog_age_ms: int | None
    partitions_behind: int                 # summed over its nodes that answer


def centres_in(members: Mapping[str, Mapping[str, Any]], told: Mapping[str, Mapping[str, str]],
               ) -> list[Centre]:
    """Return nothing for a single data centre. The arguments are those of a Sight."""
    names = sorted({member.get("dc", "") for member in members.values()})
    if len(names) < 2:
        return []
    views, centres = {address: views_in(info) for address, info in told.items()}, []
    for dc in names:
        own = [address for address, member in members.items() if member["dc"] == dc]
        seen = [(members[address]["dc"], view) for address, each in views.items()
                if (view := each.get(printable(dc, SEPARATORS)))]
        is_known = bool(seen) and len(seen) == len(told)
        centres.append(Centre(
            dc, len(own), sum(members[address]["state"] == "up" for address in own), round_trips(dc, seen),
            sum(int(view["backlog"]) for _, view in seen) if is_known else None,
            max(int(view["backlog_age_ms"]) for _, view in seen) if is_known else None,
            sum(int(told[address].get("partitions_behind", 0)) for address in own if address in told)))
    return centres


def views_in(info: Mapping[str, str]) -> dict[str, dict[str, str]]:
    """Return one node's lines about data centres, by their escaped names."""
    lines = [pairs_in(line) for name, line in info.items() if FIELD.fullmatch(name)]
    return {line["name"]: line for line in lines}


def round_trips(dc: str, seen: Sequence[tuple[str, Mapping[str, str]]]) -> dict[str, float]:
    measured: dict[str, list[float]] = {}
    for origin, view in seen:
        if origin != dc and float(view["round_trip_ms"]) >= 0:
            measured.setdefault(origin, []).append(float(view["round_trip_ms"]))
    return {origin: median_low(measured[origin]) for origin in sorted(measured)}


def show_centres(centres: Sequence[Centre]) -> None:
    if centres:
        print_table(COLUMNS, [cells_of(centre) for centre in centres], right=COLUMNS[3:])


def cells_of(centre: Centre) -> tuple[str, ...]:
    return (centre.dc, f"{centre.nodes_up} of {centre.nodes}",
            ", ".join(f"{ms:.0f} ms to {dc}" for dc, ms in centre.round_trip_ms.items()) or "-",
            "-" if centre.backlog is None else f"{centre.backlog:,} writes",
            f"{centre.backlog_age_ms / 1000:.1f} s" if centre.backlog_age_ms else "-",
            f"{centre.partitions_behind:,}")
