"""What `resp-kv doctor` finds against the promise that a whole database is one Redis that loses nothing.

A standalone cluster exists for that promise, so a low level is a finding there. Elsewhere it may be meant for
the spread databases, and is only mentioned.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from cluster.quorum.levels import LOCAL_QUORUM, code_of, is_majority
from resp_kv.cli.asking import Connection
from resp_kv.cli.running.advice import ASK_S, Adviser
from resp_kv.cli.running.status import Sight
from resp_kv.config.choices import UserChoices

DIRECTIVE = "sloppy-whole-databases"
SETTINGS = (DIRECTIVE, "sentinel-read-port")       # beside those that all nodes should have in common
BROKEN = "a whole database is not one Redis that loses nothing"
SPLIT = "both sides of a network split can serve it"

Nodes = Sequence[Mapping[str, Any]]                # as doctor.about gives them


class Layout(NamedTuple):
    members: int
    copies: int
    data_centres: int
    is_standalone: bool

    def is_enough(self, level: int) -> bool:
        """Return whether a level needs a majority of all copies."""
        return bool(is_majority(level, self.copies) or (level == LOCAL_QUORUM and self.data_centres == 1))


def of_whole_databases(sight: Sight, nodes: Nodes) -> tuple[list[str], list[str]]:
    """Return findings and recommendations. Raises Failure."""
    adviser = sight.adviser
    if not adviser.topology or not whole_databases(adviser):
        return [], []
    replication = adviser.topology["replication"]
    wanted = sum(replication.values()) if isinstance(replication, dict) else replication
    return of_settings(nodes, Layout(
        len(sight.members), min(wanted, len(sight.members)),
        len({member["dc"] for member in sight.members.values()}),
        any("cluster_standalone" in info for info in sight.told.values())))


def whole_databases(adviser: Adviser) -> list[int]:
    """Return the numbers of a cluster's whole databases. Raises Failure."""
    with Connection(adviser.at, adviser.password, ASK_S) as node:
        return [row["database"] for row in node.ask("KV.LEADERS") if row["whole"] == "yes"]


def of_settings(nodes: Nodes, layout: Layout) -> tuple[list[str], list[str]]:
    findings, remarks = list(of_fallbacks(nodes, layout)), list(of_limits(nodes, layout))
    weakened = [*of_levels(nodes, layout), *of_users(nodes, layout)]
    if layout.copies == 1 < layout.members:
        weakened.append(f"replication-factor is 1, so {BROKEN}: it is lost with its node. Raise the number "
                        "with resp-kv cluster replication")
    return (findings + weakened, remarks) if layout.is_standalone else (findings, weakened + remarks)


def of_fallbacks(nodes: Nodes, layout: Layout) -> Iterator[str]:
    sloppy = [node for node in nodes if node["settings"].get("sloppy-quorum") == "yes"]
    if where := places_by_value(sloppy, DIRECTIVE).get("yes"):
        yield (f"{DIRECTIVE} is yes on {where}, so with more nodes than copies {BROKEN}: {SPLIT}. "
               "Set it to no")
    for node in sloppy if layout.members > layout.copies else ():
        if DIRECTIVE not in node["settings"]:
            yield (f"{node['address']} runs release {node['version']}, which counts fallbacks in every "
                   f"database, so {BROKEN}: {SPLIT}. Update that node, or set sloppy-quorum no until then")


def of_levels(nodes: Nodes, layout: Layout) -> Iterator[str]:
    for name in "read-consistency", "write-consistency":
        for level, where in places_by_value(nodes, name).items():
            if not layout.is_enough(code_of(level, writing=True)):
                yield (f"{name} is {level} on {where}, which needs no majority of all copies, so {BROKEN}. "
                       "Set it to QUORUM, and choose lower levels for single users or connections")


def of_users(nodes: Nodes, layout: Layout) -> Iterator[str]:
    for text, where in places_by_value(nodes, "user-consistency").items():
        for user, choices in UserChoices().parse_text(text, None).items():
            if choices.sloppy or not all(map(layout.is_enough, filter(None, (choices.read, choices.write)))):
                yield (f"user-consistency gives {user} {choices} on {where}, so for that user, and for keys "
                       f"that it writes, {BROKEN}")


def of_limits(nodes: Nodes, layout: Layout) -> Iterator[str]:
    """Yield what an operator is unlikely to have chosen by mistake."""
    if layout.data_centres > 1:
        yield (f"node-dc names {layout.data_centres} data centres. A whole database with copies in several "
               "is one Redis only at level SERIAL, since plain GET and SET go around its leader")
    if where := places_by_value(nodes, "appendfsync").get("no"):
        yield (f"appendfsync is no on {where}, so a whole database can lose more than its last second when "
               "most nodes lose power at once")
    if readers := [node["address"] for node in nodes
                   if node["settings"].get("sentinel-read-port", "0") != "0"]:
        yield (f"sentinel-read-port is set on {', '.join(readers)}. Its clients may read old values, as from "
               "a Redis replica")


def places_by_value(nodes: Nodes, name: str) -> dict[str, str]:
    """Return {value of a directive: the addresses of the nodes that have it}."""
    addresses: dict[str, list[str]] = {}
    for node in nodes:
        if value := node["settings"].get(name):
            addresses.setdefault(value, []).append(node["address"])
    return {value: ", ".join(some) for value, some in addresses.items()}
