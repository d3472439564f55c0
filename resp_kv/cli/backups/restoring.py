"""`resp-kv restore`: folders that nodes can be started with, from a backup.

All nodes into one folder, as `resp-kv local` has them: the cluster as it was, on this machine. Or one node
into its own data folder, for a cluster that is put back in its place.
"""

import secrets
import tempfile
from dataclasses import replace
from pathlib import Path

from cluster.errors import StoreError
from cluster.placement.databases import is_whole
from cluster.placement.document import DOCUMENT_FILE, from_json
from engine.errors import EngineError
from engine.rescue.roll_forward import roll_forward
from resp_kv.cli.backups.absent import make_empty_member, move_to_cluster, shut_out_old_folders
from resp_kv.cli.backups.manifest import addresses_of, facts_about, file_of, newest, warning_about
from resp_kv.cli.backups.periods import files_for
from resp_kv.cli.backups.points import Point
from resp_kv.cli.failure import Failure, as_failure
from resp_kv.cli.files.staging import staged
from resp_kv.cli.local.layout import Layout, Place, write
from resp_kv.cli.local.node import ADDRESS
from resp_kv.cli.output import progress, shell_word, tell
from resp_kv.cli.running.status import by_address
from resp_kv.shell.identity import Identity, IdentityError
from resp_kv.shell.rollback.restored import mark_restored
from resp_kv.shell.storage.keeping_disk import segments_in

IN_PLACE = ("\nRestore every member with the same --name or --time, also a missing one: it starts empty, and "
            "is refilled from the others. The restored cluster refuses the data folders of the original one.")
CATCHING_UP = ("\nThe node counts once it has caught up with all other replicas. If one of them is gone for "
               "good, run resp-kv repair --accept-loss.")


def restore(target, point, folder: Path, address, port, as_json):
    """Raises Failure, and leaves the folder as it was then."""
    node, is_cluster = node_at(point, address), point.tables["cluster"]
    alone = bool(address) or not is_cluster
    with staged(folder) as stage:
        if alone:
            fetch_node(target, point, node, stage)
            if is_cluster:
                prepare_member(stage, point)
            else:
                give_new_id(stage)
        else:
            fetch_cluster(target, point, stage, port)
    command = f"resp-kv {'serve' if alone else 'local'} --dir {shell_word(folder)}"
    mode = ", which has cluster-standalone yes" if point.log.get("standalone") else ""
    besides = f" ... (with the configuration of {address}{mode})" if alone and is_cluster else ""
    warning = warning_about(point.absent)
    warning += IN_PLACE if alone and is_cluster and point.excludes_old_folders else ""
    warning += CATCHING_UP if alone and is_cluster else ""
    tell(as_json, {"name": point.name, "folder": str(folder)} | facts_about(point.absent),
         f"{point.name} is in {folder}; start it with:\n  {command}{besides}{warning}")


def fetch_cluster(target, point, folder, port):
    """All nodes into folder/node-N, with ports from `port` on; their Layout. Raises Failure."""
    nodes = members_at(point)
    folders = [folder / f"node-{number}" for number in range(1, len(nodes) + 1)]
    for node, own in zip(nodes, folders, strict=True):
        fetch_node(target, point, node, own)
    places = [Place(port + i, node["dc"], node["weight"]) for i, node in enumerate(nodes)]
    layout = Layout(tuple(places), tuple(point.log["settings"]), was_standalone(point.log, folders[0]))
    with as_failure(OSError, prefix=f"cannot write {folder}: "):
        write(folder, layout)
        if point.tables["cluster"]:
            give_places(folders, [node["node_id"] for node in nodes], places)
    return layout


def was_standalone(backup, folder):
    """Return whether a backup is that of a standalone cluster. `folder` holds one of its nodes.

    Earlier releases did not record it. Then it shows in the topology: all databases are whole, and no node
    has a port for cluster clients."""
    if "standalone" in backup or not backup["cluster"]:
        return bool(backup.get("standalone"))
    document = from_json((folder / DOCUMENT_FILE).read_bytes())
    return all(map(is_whole, document.databases)) and not any(
        member.cluster_client_port for member in document.members)


def members_at(point):
    """Return all members with their latest addresses, in the order of those."""
    return sorted([*point.log["nodes"], *point.absent], key=by_address)


def node_at(point, address):
    """Return the member with this address or id, or the first for "". Its latest address counts first."""
    if not address:
        return point.tables["nodes"][0]
    for node in members_at(point) + point.tables["nodes"]:
        if address in (node["address"], node["node_id"]):
            return node
    raise Failure(f"the backup has no node {address}, only {', '.join(addresses_of(members_at(point)))}")


def with_id(backup, node_id):
    return next(node for node in backup["nodes"] if node["node_id"] == node_id)


def prepare_member(folder: Path, point: Point) -> None:
    """Keep a member's folder from counting beside newer ones. Raises OSError."""
    if point.excludes_old_folders:
        shut_out_old_folders(folder, point.hlc)
    mark_restored(folder)


def give_new_id(folder):
    """A copy of a single node is another node, so that its backups never push out those of the original."""
    if (folder / DOCUMENT_FILE).exists():              # it was a member once, and is listed there by its id
        return
    with as_failure(OSError, IdentityError, prefix=f"cannot write {folder}: "):
        identity = Identity(folder)
        identity.adopt(secrets.token_hex(20), identity.generation)


def give_places(folders, node_ids, places):
    """The nodes find each other here, and are another cluster than the one that they are a copy of."""
    at, cluster_id = dict(zip(node_ids, places, strict=True)), secrets.token_hex(20)
    names = {node_id: folder.name for node_id, folder in zip(node_ids, folders, strict=True)}
    for folder in folders:
        document = from_json((folder / DOCUMENT_FILE).read_bytes())
        members = [member if (place := at.get(member.node_id)) is None else
                   member._replace(ip=ADDRESS, port=place.port, bus_port=place.bus_port, hostname="",
                                   server=names[member.node_id], rack=names[member.node_id],
                                   cluster_client_port=0)
                   for member in document.members]
        move_to_cluster(folder, replace(document, members=tuple(members), cluster_id=cluster_id))


def fetch_node(target, point, node, folder):
    """The data folder of one node, as it was at that point. Raises Failure."""
    try:
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        if node in point.absent:
            make_empty_member(folder, document_of(target, point), node["node_id"], point.hlc)
        else:
            fetch_files(target, point, node["node_id"], folder)
    except (OSError, StoreError) as error:
        raise Failure(f"cannot write {folder}: {error}") from None
    except EngineError as error:
        raise Failure(f"cannot restore {node['address']} to {point.name}: {error}. Choose an earlier time, "
                      "or a backup by --name") from None


def fetch_files(target, point, node_id, folder):
    node, later = with_id(point.tables, node_id), with_id(point.log, node_id)
    files = files_for(node, later)
    with tempfile.TemporaryDirectory(dir=folder) as beside:
        with progress(f"fetching {node['address']}", sum([file.bytes for file in files])) as step:
            for file in files:
                target.fetch(file, Path(beside if file.is_log else folder, file.name), step)
        if log := segments_in(Path(beside)):
            with progress(f"replaying the log of {node['address']}"):
                roll_forward(folder, log, point.hlc, later["sequence"])


def document_of(target, point):
    """Return the newest topology document that the nodes of this point have."""
    files = [file_of(node, DOCUMENT_FILE) for node in point.log["nodes"]]
    return newest(from_json(b"".join(target.checked_pieces(file))) for file in files)
