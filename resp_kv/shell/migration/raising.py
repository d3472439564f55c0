"""Reads the folder of a member that has an older cluster version than OLDEST, and raises it.

Each node raises its own copy of the topology document, without a vote and in the same epoch. Equal documents
stay equal, and one that followed another still does. So it does not matter who raises when, or whether two
groups do so apart. Keys, hints and commit logs are read as they are.

The document is replaced last, by one rename. Until then the folder counts as not raised.

The first release wrote documents of format 1, with `members` and their `placement`. Such a cluster has never
changed: it has its founders, and every partition is where they put it. Members keep their numbers, because
hints are stored under them. All databases stay spread, because their placement is part of every stored key.
"""

import contextlib
import json
import os
from collections.abc import Sequence
from dataclasses import replace

from cluster.members.gossip_format import BadGossip
from cluster.placement.assignment import at_rest
from cluster.placement.cluster_version import OLDEST
from cluster.placement.databases import SPREAD
from cluster.placement.document import DOCUMENT_FILE, Document, checked, from_json
from cluster.placement.errors import DocumentError
from cluster.placement.member import Member, Standing
from cluster.placement.voters import choose_voters
from cluster.topology.format import decode_answer, encode_answer
from cluster.topology.upgrade import FILE as PROMISE_FILE
from cluster.topology.voter import FILE as VOTES_FILE
from resp_kv.shell.durable_file import read_file, replace_file
from resp_kv.shell.migration.node_file import implied_disk


def older_document(directory: str, databases: Sequence[int]) -> Document:
    """Return the folder's document, in whichever format it is. Raises OSError and DocumentError.

    `databases` are the physical database numbers in node.json."""
    text = read_file(os.path.join(directory, DOCUMENT_FILE)) or b""
    return converted(text, tuple(databases)) or from_json(text)


def raise_folder(directory: str, document: Document) -> None:
    """Raises OSError."""
    replace_file(os.path.join(directory, PROMISE_FILE), b"%d\n" % OLDEST)
    raise_vote(os.path.join(directory, VOTES_FILE))
    replace_file(os.path.join(directory, DOCUMENT_FILE), raised(document).json)


def raise_vote(path: str) -> None:
    """A document that the node has accepted may have been decided, so it must stay equal to the others'."""
    with contextlib.suppress(BadGossip):       # it has never voted, or the start will report the damage
        vote = decode_answer(read_file(path) or b"")
        if vote.document is not None:
            replace_file(path, encode_answer(vote._replace(document=raised(vote.document))))


def raised(document: Document) -> Document:
    return replace(document, cluster_version=max(OLDEST, document.cluster_version))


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
