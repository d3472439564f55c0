"""The names of what a node writes into its data folder.

That folder may hold other things too, as with `dir ./`. Code that clears a folder therefore deletes these
names only.
"""

import contextlib
from pathlib import Path

from cluster.leases.limit import FILE as LEASE_LIMIT_FILE
from cluster.members.clock_jumps import FILE as CLOCK_STEP_FILE
from cluster.members.system_time import FILE as CLOCK_REACHED_FILE
from cluster.placement.document import DOCUMENT_FILE
from cluster.topology.upgrade import FILE as PROMISE_FILE
from cluster.topology.voter import FILE as VOTES_FILE
from engine.files.disk import Disk
from engine.files.disk_reserve import FILE as RESERVE_FILE
from engine.files.disk_spares import FOLDER as SPARES
from engine.files.disk_spares import INODE, SPACE
from engine.files.file_names import CURRENT, LOCK, ingested_after, number_of
from engine.files.ownership import has_own_header
from resp_kv.member.users.saved import FILE as USERS_FILE
from resp_kv.shell.identity import FILE as IDENTITY_FILE
from resp_kv.shell.library_file import FILE as LIBRARY_FILE
from resp_kv.shell.lone_time import FILE as CLOCK_SETTING_FILE
from resp_kv.shell.rollback.heard import FILE as HEARD_FILE
from resp_kv.shell.rollback.runs import FILE as RUNS_FILE
from resp_kv.shell.storage.keeping_disk import FOLDER as KEPT_LOG
from resp_kv.shell.storage.scrub import FILE as SCRUB_FILE
from resp_kv.shell.storage.summaries import FILE as SUMMARIES_FILE
from resp_kv.shell.undo_file import FILE as UNDO_FILE
from resp_kv.shell.users.changes import FILE as USER_CHANGES_FILE

CONFLICT_FILE = "second-cluster"       # see shell/cluster/callers.py
HOLDINGS_FILE = "kv-holdings"          # see shell/cluster/holdings.py
UNSYNCED_FILE = "kv-unsynced"          # see shell/cluster/unsynced.py
SALVAGED = b"salvaged\n"               # its content in a member's folder that was salvaged with losses
ROLLED_BACK = b"rolled back\n"         # and in one that has turned out to be an older copy
RESTORED = b"restored\n"               # and in one from a backup or a checkpoint
SUPERBLOCK_FILE = "kv-superblock"      # see shell/cluster/unsynced.py
SENT_AWAY = "sent-away"                # a tool has asked the node to leave; see cli/departure.py
SMALL_FILES = (IDENTITY_FILE, DOCUMENT_FILE, VOTES_FILE, LIBRARY_FILE, CLOCK_SETTING_FILE)
CHECKPOINT, BACKUP = "checkpoint", "kv-backup.tmp"
FOLDERS = (CHECKPOINT, BACKUP, KEPT_LOG, SPARES)


def is_own(path: Path) -> bool:
    """Return whether this is a file or folder that a node writes, finished or not."""
    name = path.name.removesuffix(".new")
    if path.is_dir():
        return name in FOLDERS
    if ingested_after(name) is not None or (path.parent.name == SPARES and name.endswith((INODE, SPACE))):
        return True
    if number_of(name.removesuffix(".cut")):
        return name.endswith((".sst", ".cut")) or has_own_header(Disk(), str(path))
    return name in (*SMALL_FILES, USERS_FILE, PROMISE_FILE, CONFLICT_FILE, RESERVE_FILE, SUMMARIES_FILE,
                    HOLDINGS_FILE, SCRUB_FILE, UNSYNCED_FILE, SUPERBLOCK_FILE, LEASE_LIMIT_FILE,
                    CLOCK_STEP_FILE, CLOCK_REACHED_FILE, RUNS_FILE, HEARD_FILE, UNDO_FILE, USER_CHANGES_FILE,
                    CURRENT, LOCK)


def remove_own(path: Path) -> None:
    """Delete one of a node's files or folders. A folder that also holds other things stays, with those."""
    if not is_own(path):
        return
    if path.is_symlink() or not path.is_dir():
        path.unlink(missing_ok=True)
        return
    for inner in list(path.iterdir()):
        remove_own(inner)
    with contextlib.suppress(OSError):
        path.rmdir()


def check_replaceable(folder: Path) -> None:
    """Raise OSError if `folder` exists and holds something that a node did not write."""
    for path in folder.iterdir() if folder.exists() else ():
        if not is_own(path):
            raise OSError(f"{path} was not written by resp-kv: move it out of {folder}")
