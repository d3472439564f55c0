"""The topology document of the first release, converted to today's (document.py).

    {"format": 1, "epoch": 1, "cluster_id": 40 hex, "partitions": 256, "replication": 3,
     "distinct_servers": true, "members": [{"node_id": 40 hex, "ip": ..., ...}, ...],
     "placement": [[member, ...], ...]}

Such a cluster has never changed: it has its founders, and every partition is where they put it. Each node
converts its own copy without asking the others, so the result depends on nothing but that copy. Members keep
their numbers, because hints are stored under them. All databases stay spread, because the placement of a
database is part of every stored key.
"""

import json
from hashlib import sha1

from cluster.placement.assignment import at_rest
from cluster.placement.databases import SPREAD
from cluster.placement.document import Document, checked
from cluster.placement.errors import DocumentError
from cluster.placement.member import Member, Standing
from cluster.placement.voters import choose_voters


def converted(text: bytes, databases: tuple[int, ...]) -> Document | None:
    """Return the document in `text`, or None if that is not of format 1. Raises DocumentError.

    `databases` are this node's physical database numbers. They count only in a cluster of one member, the
    only kind in which SWAPDB could reorder them."""
    try:
        fields = json.loads(text)
    except (ValueError, RecursionError):
        return None
    if not isinstance(fields, dict) or fields.get("format") != 1:
        return None
    try:
        members = tuple([Member(**row, disk=implied_disk(row["node_id"])) for row in fields["members"]])
        standings = (Standing(),) * len(members)
        target = tuple(map(tuple, fields["placement"]))
        reordered = len(members) == 1 and tuple(sorted(databases)) == SPREAD
        document: Document = checked(Document(
            epoch=fields["epoch"], cluster_id=fields["cluster_id"], partitions=fields["partitions"],
            replication=fields["replication"], distinct_servers=fields["distinct_servers"], members=members,
            standings=standings, voters=choose_voters(members, standings),
            assignments=tuple(map(at_rest, target)), target=target,
            databases=databases if reordered else SPREAD))
    except (KeyError, TypeError, AttributeError) as error:
        raise DocumentError(f"the topology document is damaged: {error}") from None
    return document


def implied_disk(node_id: str) -> str:
    """Return the disk name of a folder from before disks had names.

    A vote counts only on the disk that the document names. Every member can compute this name for every
    other, so a majority can change the topology even if some node never returns from the upgrade."""
    return sha1(node_id.encode()).hexdigest()[:16]
