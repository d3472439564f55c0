"""What a salvaged folder needs besides its tables: identity, topology, libraries and saved users.

A member that has lost something then returns to its cluster with a suspect start, and repair brings that.
"""

import secrets
from pathlib import Path

from cluster.placement.document import DOCUMENT_FILE
from cluster.topology.upgrade import FILE as PROMISE_FILE
from engine.rescue.salvage import Loss
from resp_kv.member.users.saved import FILE as USERS_FILE
from resp_kv.shell.identity import FILE as IDENTITY_FILE
from resp_kv.shell.identity import Identity, IdentityError
from resp_kv.shell.rollback.restored import is_checkpoint_of_member, mark_restored
from resp_kv.shell.rollback.runs import forget_runs
from resp_kv.shell.storage.own_files import SALVAGED, SMALL_FILES, SUPERBLOCK_FILE, UNSYNCED_FILE
from resp_kv.shell.storage.roots import delete_roots
from resp_kv.shell.users.changes import FILE as USER_CHANGES_FILE


def copy_small_files(source: Path, target: Path) -> list[Loss]:
    """Return a Loss for each file that is there and cannot be used. Raises OSError if writing fails."""
    lost = []
    for name in (*SMALL_FILES, USERS_FILE, USER_CHANGES_FILE, PROMISE_FILE, UNSYNCED_FILE, SUPERBLOCK_FILE):
        try:
            content = (source / name).read_bytes()
        except FileNotFoundError:
            continue
        except OSError as error:
            lost.append(Loss(str(source / name), 0, 0, f"it cannot be read: {error.strerror}"))
        else:
            (target / name).write_bytes(content)
    if is_checkpoint_of_member(source):
        mark_restored(target)
    if (file := target / IDENTITY_FILE).exists():
        try:
            begin_history(target)
        except IdentityError:
            lost.append(Loss(str(source / IDENTITY_FILE), 0, file.stat().st_size,
                             "the node's id and the order of its databases cannot be read"))
            file.unlink()
    return lost


def note_losses(source: Path, folder: Path) -> None:
    """Have large collections counted again, and keep a member from vouching for the absence of what it has
    lost. Raises EngineError and OSError."""
    if (source / IDENTITY_FILE).exists():      # a program that embeds the engine has keys of its own
        delete_roots(folder)
    if (folder / DOCUMENT_FILE).exists():
        (folder / UNSYNCED_FILE).write_bytes(SALVAGED)


def begin_history(folder: Path) -> None:
    """The new log does not continue the old one. A single node also gets a new id, as after a restore, so
    that its backups never push out those from before the damage."""
    identity = Identity(folder)
    identity.history = secrets.token_hex(8)
    is_member = (folder / DOCUMENT_FILE).exists()
    identity.adopt(identity.node_id if is_member else secrets.token_hex(20), identity.generation)
    if is_member:
        forget_runs(str(folder), identity.generation)
