"""The cluster version that a data folder needs, read before anything else in it is opened.

A release that is too old must leave the folder untouched, and `--test-config` must say so while the newer one
still runs: that keeps `resp-kv cluster restart` from stopping a node that could not start again.
"""

import json
import os

from cluster.placement import cluster_version
from cluster.placement.document import DOCUMENT_FILE
from cluster.topology.upgrade import FILE as PROMISE_FILE
from resp_kv import __version__
from resp_kv.shell.durable_file import read_file


def promised_version(directory: str) -> int:
    """Return the version that the node has promised (cluster/topology/upgrade.py). Raises OSError."""
    text = (read_file(os.path.join(directory, PROMISE_FILE)) or b"").strip()
    return int(text) if text.isdigit() and len(text) < 5 else cluster_version.FIRST


def too_new(directory: str) -> str:
    """Return why this release cannot serve a folder, or "". Files that cannot be read are left to the start,
    which has more to say about them."""
    try:
        needed = max(promised_version(directory), document_version(directory))
    except OSError:
        return ""
    if needed <= cluster_version.NEWEST:
        return ""
    return (f"the data in {directory} needs cluster version {needed}, and resp-kv {__version__} knows up to "
            f"{cluster_version.NEWEST}: there is no way back after `resp-kv cluster upgrade`, so install the "
            "newer release again")


def is_older(directory: str | os.PathLike[str]) -> bool:
    """Return whether this is a member's folder that has to be raised first (migration/roll_call.py)."""
    return has_topology(directory) and document_version(directory) < cluster_version.OLDEST


def has_topology(directory: str | os.PathLike[str]) -> bool:
    return os.path.exists(os.path.join(directory, DOCUMENT_FILE))


def document_version(directory: str | os.PathLike[str]) -> int:
    try:
        return int(json.loads(read_file(os.path.join(directory, DOCUMENT_FILE)) or b"")["cluster_version"])
    except (OSError, ValueError, KeyError, TypeError, OverflowError, RecursionError):
        return cluster_version.FIRST
