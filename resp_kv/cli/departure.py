"""Data folders of nodes that have left their cluster.

What lies in them has been handed over, and the node cannot come back with it. Only a folder whose node was
sent away on purpose is emptied for the next one: of a dead one that was taken out with KV.REMOVE it may be
the last copy.
"""

import contextlib
import json
from pathlib import Path

from resp_kv.shell.storage.own_files import remove_own

SENT_AWAY = "sent-away"          # a file in the folder: the node was asked to leave, by who will empty it
PROOF = (SENT_AWAY, "node.json", "cluster.json")
GONE = "gone"


def has_left(folder: Path) -> bool:
    """Whether its node is no member any more, as far as that has heard. Not if it has never joined."""
    try:
        node_id = json.loads((folder / "node.json").read_text())["node_id"]
        members = json.loads((folder / "cluster.json").read_text())["members"]
        return all(member["node_id"] != node_id or member["state"] == GONE for member in members)
    except (OSError, ValueError, KeyError, TypeError):
        return False


@contextlib.contextmanager
def sent_away(folder: Path):
    """Around asking the node to leave. One that was refused, or may have been, keeps its data: should it die
    and be taken out later, that may be the last copy."""
    mark = folder / SENT_AWAY
    mark.touch()
    try:
        yield
    except BaseException:
        mark.unlink(missing_ok=True)
        raise


def may_be_emptied(folder: Path) -> bool:
    return (folder / SENT_AWAY).exists() and has_left(folder)


def empty(folder: Path) -> None:
    """Delete the node's files. The folder may be the root of a volume: it stays, and so do other files in it.
    What allows this goes last, should it be cut short."""
    for each in sorted(folder.iterdir(), key=lambda path: path.name in PROOF):
        remove_own(each)
    (folder / SENT_AWAY).unlink(missing_ok=True)
