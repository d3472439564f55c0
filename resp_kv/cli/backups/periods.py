"""Whether the time between two backups can be restored.

The log holds data alone. Who holds which partition, and which database has which number, is in other files,
of which there are only the copies in the two backups. A restore uses the later topology document, since it
allows everything that the log may hold, and has the newest addresses. That is right at any time in between,
provided that each partition was on the same nodes all along. Either of these shows it:

- The assignments of both documents are equal. Each names the epoch in which it last changed.
- Both documents name the same replicas, in any order, and no node has gained or lost a partition meanwhile
  (shell/cluster/holdings.py). That takes the word of every member.

Nothing else in a document matters: addresses, weights, racks, voters and the cluster version may all change.

A member is left out if one of the backups lacks it, or if its log does not lead from one to the other. Each
partition then needs a majority among the others (manifest.py). `restore --time`, `backup --list` and
`backup --verify` all go by `period_ending_with`.
"""

from collections.abc import Mapping
from functools import cache
from itertools import product
from typing import NamedTuple

from cluster.placement.document import DOCUMENT_FILE, Document, DocumentError, from_json
from cluster.topology.voter import FILE as VOTES_FILE
from engine.files.file_names import segment_name
from resp_kv.cli.backups.log_chain import continues, has_gap, log_behind
from resp_kv.cli.backups.manifest import (
    Backup,
    Node,
    as_absent,
    file_of,
    members_of,
    newest,
    shortfall,
    up_to_complete,
)
from resp_kv.cli.backups.target import Stored, Target, same_source
from resp_kv.shell.identity import FILE as IDENTITY_FILE
from resp_kv.shell.lone_time import FILE as CLOCK_SETTING_FILE
from resp_kv.shell.storage.own_files import HOLDINGS_FILE

# From the later backup: a generation or a ballot must not be used twice.
LATEST = (IDENTITY_FILE, VOTES_FILE, DOCUMENT_FILE, CLOCK_SETTING_FILE)
TOPOLOGY_CHANGED = "the cluster's members or partitions changed between the two backups"


class Period(NamedTuple):
    """`hindrance` says why the time between two backups cannot be restored, or is "". That time begins at
    `since_ms`. `before` and `after` have only the nodes whose log is replayed, and `absent` the others."""

    before: Backup
    after: Backup
    hindrance: str = ""
    absent: tuple[Node, ...] = ()
    since_ms: int = 0


def with_documents(target: Target) -> list[Backup]:
    """Return all backups, the oldest first. Each node has its "document", or None if that is unreadable."""
    @cache
    def document_at(place: str) -> Document | None:
        try:
            document: Document = from_json(target.content("files", place) or b"")
        except DocumentError:
            return None
        return document

    backups: list[Backup] = target.backups()
    places: dict[str, str] = {}            # by checksum, so that equal documents are fetched once
    for backup in backups:
        for node in backup["nodes"]:
            file = file_of(node, DOCUMENT_FILE)
            node["document"] = file and document_at(places.setdefault(file.sum, file.place))
    return backups


def predecessors(earlier: list[Backup], backup: Backup) -> list[Backup]:
    """Return those of the earlier backups that are of the same cluster."""
    node_ids = [node["node_id"] for node in members_of(backup)]
    return list(same_source(earlier, node_ids, backup.get("cluster_id")))


def period_ending_with(target: Target, sizes: Mapping[str, int], backups: list[Backup], number: int,
                       *, despite_gaps: bool = False) -> Period | None:
    """Judge the time before `backups[number]`; None if that is the first of its cluster. Raises Failure.

    Two backups in a row may lack different members. Then the complete ones around them may do instead."""
    backup = backups[number]
    befores = up_to_complete(reversed(predecessors(backups[:number], backup)))
    if not befores:
        return None
    afters = up_to_complete(later for later in backups[number:] if predecessors([backup], later))
    periods = (period_between(target, sizes, before, after, despite_gaps=despite_gaps)
               for after, before in product(ends_of(afters), ends_of(befores)))
    chosen = next(periods)
    if chosen.hindrance:
        chosen = next((period for period in periods if not period.hindrance), chosen)
    return chosen._replace(since_ms=befores[0]["moment_ms"])


def ends_of(backups: list[Backup]) -> list[Backup]:
    return backups if len(backups) == 1 else [backups[0], backups[-1]]


def period_between(target: Target, sizes: Mapping[str, int], before: Backup, after: Backup,
                   *, despite_gaps: bool = False) -> Period:
    """Judge two backups of `with_documents`. `sizes` has the files that are in the target. Raises Failure.

    `despite_gaps` accepts logs with a gap, which can still be replayed up to it."""
    if "hlc" not in before or "hlc" not in after:
        return Period(before, after, "a backup was made by a version that keeps no log")
    earlier = {node["node_id"]: node for node in members_of(before)}
    if earlier.keys() != {node["node_id"] for node in members_of(after)}:
        return Period(before, after, TOPOLOGY_CHANGED)
    if before.get("cluster_id") != after.get("cluster_id"):
        return Period(before, after, "the cluster was restored between the two backups")
    olds, news, absent = [], [], []
    for later in members_of(after):
        node = earlier[later["node_id"]]
        if reason := why_left_out(target, sizes, node, later, despite_gaps):
            absent.append(as_absent(later, reason))
        else:
            olds.append(node)
            news.append(later)
    hindrance = change_between(olds, news, absent) if news else "; ".join(node["reason"] for node in absent)
    return Period(before | {"nodes": olds}, after | {"nodes": news}, hindrance, tuple(absent))


def files_for(node: Node, later: Node) -> list[Stored]:
    """Return the files from which a node is restored to a time between two of its backups."""
    return [*(file for file in node["files"] if not file.is_log and file.name not in LATEST),
            *(file for file in later["files"] if file.name in LATEST), *log_behind(node, later)]


def why_left_out(target: Target, sizes: Mapping[str, int], node: Node, later: Node,
                 despite_gaps: bool) -> str:
    """Return why a member's log cannot be replayed, or "" if it can."""
    address = later["address"]
    if "files" not in node or "files" not in later:
        return f"{address} is not in both backups"
    if later["disk"] != node["disk"]:
        return f"the data folder of {address} was replaced or changed between the two backups"
    if lost := [file for file in files_for(node, later) if sizes.get(file.place) != file.bytes]:
        return f"files/{lost[0].place} of {address} is missing or damaged"
    if file_of(later, segment_name(node["first_segment"])) is None or (
            not despite_gaps and has_gap(target, log_behind(node, later))):
        return f"{address} did not keep all of its log (raise log-keep-bytes)"
    if not continues(target, node, later):
        return f"the log of {address} does not continue the backup before"
    return ""


def change_between(olds: list[Node], news: list[Node], absent: list[Node]) -> str:
    """Return why the logs of these nodes, as both backups have them, are not enough; or "" if they are."""
    for node, later in zip(olds, news, strict=True):
        if not has_same_placement(node, later, has_all_members=not absent):
            return TOPOLOGY_CHANGED
        if later["databases"] != node["databases"] or later.get("swaps") != node.get("swaps"):
            return "SWAPDB was used between the two backups"
    if not absent:
        return ""
    if not all(node["document"] for node in news):
        return "a topology document in the later backup is damaged"
    document = newest(node["document"] for node in news)
    return shortfall(document, olds, absent) or shortfall(document, news, absent)


def has_same_placement(before: Node, after: Node, has_all_members: bool) -> bool:
    """Return whether, as far as this node knows, no partition has changed its replicas."""
    if sum_of(before, DOCUMENT_FILE) == sum_of(after, DOCUMENT_FILE):
        return True
    old, new = before.get("document"), after.get("document")
    if old is None or new is None:
        return False
    if old.assignments == new.assignments:
        return True
    holdings = sum_of(before, HOLDINGS_FILE)
    return (has_all_members and holdings is not None and holdings == sum_of(after, HOLDINGS_FILE)
            and list(map(set, old.placement)) == list(map(set, new.placement)))


def sum_of(node: Node, name: str) -> str | None:
    file = file_of(node, name)
    return None if file is None else file.sum
