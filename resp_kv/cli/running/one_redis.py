"""What `resp-kv doctor` finds against the promise that a whole database is one Redis that loses nothing.

A standalone cluster exists for that promise, so a low level is a finding there. Elsewhere it may be meant for
the spread databases, and is only mentioned. So is what the manual advises: a low read level for one user, and
LOCAL_QUORUM in several data centres.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from cluster.quorum.levels import ALL, LOCAL_QUORUM, QUORUM, code_of, is_majority
from resp_kv.cli.asking import Connection
from resp_kv.cli.running.advice import ASK_S, Adviser
from resp_kv.cli.running.status import Sight
from resp_kv.config.choices import Choices, UserChoices

DIRECTIVE = "sloppy-whole-databases"
SETTINGS = (DIRECTIVE,)                            # beside those that all nodes should have in common
BROKEN = "a whole database is not one Redis that loses nothing"
SPLIT = "both sides of a network split can serve it"

Nodes = Sequence[Mapping[str, Any]]                # as doctor.about gives them


class Layout(NamedTuple):
    members: int
    copies: int
    data_centres: int
    is_standalone: bool

    def is_enough(self, level: int) -> bool:
        """Return whether a level needs a majority of all copies, or of those in its data centre."""
        return bool(is_majority(level, self.copies) or level == LOCAL_QUORUM)

    def sees(self, read: int, write: int) -> bool:
        """Return whether a read level is high enough beside a write level."""
        return self.is_enough(read) or write == ALL or self.copies <= write < QUORUM


def of_whole_databases(sight: Sight, nodes: Nodes) -> tuple[list[str], list[str]]:
    """Return findings and recommendations. Raises Failure."""
    adviser = sight.adviser
    if not adviser.topology or not whole_databases(adviser):
        return [], []
    return of_settings(nodes, layout_of(sight))


def layout_of(sight: Sight) -> Layout:
    replication = sight.adviser.topology["replication"]
    wanted = sum(replication.values()) if isinstance(replication, dict) else replication
    return Layout(
        len(sight.members), min(wanted, len(sight.members)),
        len({member["dc"] for member in sight.members.values()}),
        any("cluster_standalone" in info for info in sight.told.values()))


def whole_databases(adviser: Adviser) -> list[int]:
    """Return the numbers of a cluster's whole databases. Raises Failure."""
    with Connection(adviser.at, adviser.password, ASK_S) as node:
        return [row["database"] for row in node.ask("KV.LEADERS") if row["whole"] == "yes"]


def of_settings(nodes: Nodes, layout: Layout) -> tuple[list[str], list[str]]:
    findings, remarks = list(of_fallbacks(nodes)), list(of_limits(nodes, layout))
    remarks += of_readers(nodes, layout)
    weakened = [*of_levels(nodes, layout), *of_users(nodes, layout)]
    if layout.copies == 1 < layout.members:
        weakened.append(f"replication-factor is 1, so {BROKEN}: it is lost with its node. Raise the number "
                        "with resp-kv cluster replication")
    return (findings + weakened, remarks) if layout.is_standalone else (findings, weakened + remarks)


def of_fallbacks(nodes: Nodes) -> Iterator[str]:
    sloppy = [node for node in nodes if node["settings"].get("sloppy-quorum") in ("yes", "always")]
    if where := places_by_value(sloppy, DIRECTIVE).get("yes"):
        yield (f"{DIRECTIVE} is yes on {where}, so with more nodes than copies {BROKEN}: {SPLIT}. "
               "Set it to no")


def of_levels(nodes: Nodes, layout: Layout) -> Iterator[str]:
    for name, text, where in weak_levels(nodes, layout):
        yield (f"{name} is {text} on {where}, which needs no majority of all copies, so {BROKEN}. "
               "Set it to QUORUM, and choose lower levels for single connections")


def weak_levels(nodes: Nodes, layout: Layout) -> Iterator[tuple[str, str, str]]:
    """Yield (directive, level, addresses) where reads and writes need not meet."""
    for name in "read-consistency", "write-consistency":
        for text, where in places_by_value(nodes, name).items():
            level = code_of(text, writing=True)
            is_covered = name == "read-consistency" and all(
                layout.sees(level, write) for write in write_levels(nodes))
            if not (layout.is_enough(level) or is_covered):
                yield name, text, where


def of_users(nodes: Nodes, layout: Layout) -> Iterator[str]:
    for (user, choices), where in places_by_choices(nodes).items():
        has_fallbacks = layout.members > layout.copies and any(
            node["settings"].get("sloppy-quorum") in ("yes", "always") for node in where)
        if (choices.sloppy and has_fallbacks) or (choices.write and not layout.is_enough(choices.write)):
            yield (f"user-consistency gives {user} {choices} on {listed(where)}, so for that user, and for "
                   f"keys that it writes, {BROKEN}")


def of_readers(nodes: Nodes, layout: Layout) -> Iterator[str]:
    for (user, choices), where in places_by_choices(nodes).items():
        writes = [choices.write] if choices.write else write_levels(nodes)
        if choices.read and not all(layout.sees(choices.read, write) for write in writes):
            yield (f"user-consistency gives {user} {choices} on {listed(where)}, so its reads may miss an "
                   "acknowledged write")


def of_limits(nodes: Nodes, layout: Layout) -> Iterator[str]:
    """Yield what an operator is unlikely to have chosen by mistake."""
    if layout.data_centres > 1 and LOCAL_QUORUM in write_levels(nodes):
        yield (f"node-dc names {layout.data_centres} data centres. A whole database with copies in several "
               "is one Redis only while all its writers use QUORUM or above. At LOCAL_QUORUM, each data "
               "centre works alone, and their writes merge")


def write_levels(nodes: Nodes) -> list[int]:
    return [code_of(text, writing=True) for text in places_by_value(nodes, "write-consistency")]


def places_by_choices(nodes: Nodes) -> dict[tuple[str, Choices], list[Mapping[str, Any]]]:
    """Return {(user, its levels): the nodes that have these}."""
    places: dict[tuple[str, Choices], list[Mapping[str, Any]]] = {}
    for node in nodes:
        for pair in UserChoices().parse_text(node["settings"].get("user-consistency", ""), None).items():
            places.setdefault(pair, []).append(node)
    return places


def listed(nodes: Nodes) -> str:
    return ", ".join(node["address"] for node in nodes)


def places_by_value(nodes: Nodes, name: str) -> dict[str, str]:
    """Return {value of a directive: the addresses of the nodes that have it}."""
    addresses: dict[str, list[str]] = {}
    for node in nodes:
        if value := node["settings"].get(name):
            addresses.setdefault(value, []).append(node["address"])
    return {value: ", ".join(some) for value, some in addresses.items()}
