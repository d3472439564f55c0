"""Reads the folder of a member that has an older cluster version than OLDEST, and raises it.

Each node raises its own copy of the topology document, without a vote and in the same epoch. Equal documents
stay equal, and one that followed another still does. So it does not matter who raises when, or whether two
groups do so apart. Keys, hints, commit logs and pending pops are read as they are.

The document is replaced last, by one rename. Until then the folder counts as not raised.
"""

import contextlib
import os
from collections.abc import Sequence
from dataclasses import replace

from cluster.members.gossip_format import BadGossip
from cluster.placement.cluster_version import OLDEST
from cluster.placement.document import DOCUMENT_FILE, Document, from_json
from cluster.placement.format_1 import converted
from cluster.topology.format import decode_answer, encode_answer
from cluster.topology.upgrade import FILE as PROMISE_FILE
from cluster.topology.voter import FILE as VOTES_FILE
from resp_kv.shell.durable_file import read_file, replace_file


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
