"""What the .json of one backup says, and whether its nodes are enough for a restore.

    "nodes"     the members that were copied. "incomplete" lists the partitions that one was still refilling
    "absent"    the members that were not, each with its "reason". A backup that has any is *partial*

Two majorities of a partition's replicas have one in common. So a majority of complete replicas has every
write that a majority has acknowledged, and the other members can be refilled from it (decision 0053).
"""

from collections.abc import Iterable, Sequence
from typing import Any

from cluster.placement.document import Document
from resp_kv.cli.backups.target import Stored
from resp_kv.cli.output import escape

Backup = dict[str, Any]
Node = dict[str, Any]                      # one member's part of a backup

MAY_BE_ABSENT = ("Writes that were acknowledged below a majority of their replicas, or through fallbacks, "
                 "may be absent.")


def absent_from(backup: Backup) -> list[Node]:
    return list(backup.get("absent", ()))


def members_of(backup: Backup) -> list[Node]:
    return [*backup["nodes"], *absent_from(backup)]


def up_to_complete(backups: Iterable[Backup]) -> list[Backup]:
    """Return the first of these backups, up to and including the first that lacks no member."""
    found = []
    for backup in backups:
        found.append(backup)
        if not absent_from(backup):
            break
    return found


def entry_of(address: str, member: dict[str, Any]) -> Node:
    """Return where a member is, as a backup records it."""
    return {"address": address, "dc": member.get("dc", ""), "weight": f"{float(member.get('weight', 1)):g}"}


def as_absent(node: Node, reason: str) -> Node:
    """Return the entry of a member without its data. `reason` is a sentence that names the member."""
    return {name: node[name] for name in ("node_id", "address", "dc", "weight")} | {"reason": reason}


def addresses_of(nodes: Iterable[Node]) -> list[str]:
    return [node["address"] for node in nodes]


def file_of(node: Node, name: str) -> Stored | None:
    return next((file for file in node["files"] if file.name == name), None)


def newest(documents: Iterable[Document]) -> Document:
    return max(documents, key=lambda document: document.version)


def without_majority(document: Document, nodes: Sequence[Node]) -> list[int]:
    """Return the partitions that lack a majority of complete replicas among these nodes."""
    incomplete = {document.indices.get(node["node_id"]): set(node.get("incomplete", ())) for node in nodes}

    def is_complete(member: int, partition: int) -> bool:
        return member in incomplete and partition not in incomplete[member]

    return [partition for partition, replicas in enumerate(document.placement)
            if 2 * sum(is_complete(member, partition) for member in replicas) <= len(replicas)]


def shortfall(document: Document, nodes: Sequence[Node], absent: Sequence[Node]) -> str:
    """Return why these nodes are not enough without the absent ones, or "" if they are."""
    if not (absent and (lacking := without_majority(document, nodes))):
        return ""
    causes = [node["reason"] for node in absent]
    causes += [f"{node['address']} has not caught up" for node in nodes if node.get("incomplete")]
    return (f"{len(lacking)} of {document.partitions} partitions lack a majority of complete replicas: "
            + "; ".join(map(escape, causes)))


def warning_about(absent: Sequence[Node]) -> str:
    """Return the lines that follow a result which lacks these members, or "" if there are none."""
    lines = [f"\nmissing: {escape(node['reason'])}" for node in absent]
    return "".join(lines) + f"\n{MAY_BE_ABSENT}" if absent else ""


def facts_about(absent: Sequence[Node]) -> dict[str, Any]:
    """Return the same for --json."""
    return {"missing": addresses_of(absent), "warning": warning_about(absent).strip() or None}
