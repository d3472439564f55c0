"""Restoring a cluster without the data of some members.

Such a member gets a folder without keys, in which every partition is to be refilled, as after a lost disk.
The folder says which member it is, so the node may start first, or at another address, and founds nothing.

The member's old folder may still exist, with the very FLUSHALL that the restore undoes. So the restored
cluster gets another id, and the handshake refuses that folder. Each machine derives the same id by itself.
"""

import hashlib
import time
from dataclasses import replace
from pathlib import Path

from cluster.placement.document import DOCUMENT_FILE, Document, from_json
from cluster.repair.watermarks import note_lost_disk
from cluster.topology.voter import FILE as VOTES_FILE
from cluster.versions.hlc import Clock
from engine.engine import Engine
from resp_kv.cli.backups.target import lineage_of
from resp_kv.shell.identity import Identity
from resp_kv.shell.storage.store import EngineStore


def make_empty_member(folder: Path, document: Document, node_id: str, hlc: int) -> None:
    """Fill a new folder, as of this timestamp. Raises OSError, EngineError and StoreError."""
    with Engine.open(folder) as engine:
        store = EngineStore(engine)
        store.has_room()
        note_lost_disk(store, Clock(hlc >> 16))
        engine.flush()
    identity = Identity(folder, document.databases)
    # It keeps its vote, since nobody has promised anything about the documents of the new cluster id.
    disks = {member.node_id: member.disk for member in document.members}
    identity.disk = disks[node_id] or identity.disk
    # No backup knows its last generation. The minutes since 1970 are more than any node has had starts.
    identity.adopt(node_id, int(time.time()) // 60)
    (folder / DOCUMENT_FILE).write_bytes(document.json)


def shut_out_old_folders(folder: Path, hlc: int) -> None:
    """Give a member's folder the cluster id of all that are restored to this timestamp. Raises OSError."""
    document = from_json((folder / DOCUMENT_FILE).read_bytes())
    lineage = lineage_of(document.cluster_id)
    derived = hashlib.sha1(f"{document.cluster_id} {hlc}".encode()).hexdigest()
    move_to_cluster(folder, replace(document, cluster_id=derived[:-len(lineage)] + lineage))


def move_to_cluster(folder: Path, document: Document) -> None:
    """Store a document with another cluster id. The votes go, since they are about the old one."""
    (folder / DOCUMENT_FILE).write_bytes(document.json)
    (folder / VOTES_FILE).unlink(missing_ok=True)
