"""Setting a member's store aside, when it cannot be mended in place (cluster/mending/replacement.py).

    DIR/damaged-TIME.new    is made; the process starts again, and moves the store's files into it
    DIR/damaged-TIME        its name once the new store says, durably, that everything is to be refilled

So no crash leaves an empty store that counts as a whole one. The node keeps its id, its topology and its
votes. Nothing ever deletes the folder: that is for the operator.
"""

import logging
import secrets
import shutil
import time
from pathlib import Path
from typing import Any

from cluster.repair.watermarks import note_lost_disk
from engine.files.disk import Disk
from engine.files.file_names import CURRENT, ingested_after, number_of
from engine.files.folder import locked
from resp_kv.shell.rollback.runs import forget_runs
from resp_kv.shell.storage.keeping_disk import FOLDER as KEPT_LOG
from resp_kv.shell.storage.own_files import SMALL_FILES
from resp_kv.shell.storage.scrub import FILE as SCRUB_FILE
from resp_kv.shell.storage.summaries import FILE as SUMMARIES_FILE

log = logging.getLogger("resp_kv.damage")

PREFIX, UNFINISHED = "damaged-", ".new"


def begin(directory: str) -> None:
    """Have the next start set the store aside. Raises OSError."""
    if unfinished(directory) is None:
        name = PREFIX + time.strftime("%Y-%m-%dT%H-%M-%SZ-", time.gmtime()) + secrets.token_hex(2)
        Path(directory, name + UNFINISHED).mkdir(0o700)
        Disk().sync_directory(directory)


def unfinished(directory: str) -> Path | None:
    return next(filter(Path.is_dir, Path(directory).glob(f"{PREFIX}*Z-????{UNFINISHED}")), None)


def move_files(directory: str) -> None:
    """Before the engine is opened. Raises OSError and DirectoryInUse."""
    if (folder := unfinished(directory)) is None:
        return
    disk = Disk()
    with locked(disk, directory):
        for path in list(Path(directory).iterdir()):
            target = folder / path.name
            if path.name in SMALL_FILES and not target.exists():
                shutil.copy2(path, target)
            elif is_of_store(path.name):
                if target.exists():        # the file is of a new store that a crash has interrupted
                    target = target.with_name(f"{path.name}.{secrets.token_hex(4)}")
                path.rename(target)
        disk.sync_directory(str(folder))
        disk.sync_directory(directory)


def is_of_store(name: str) -> bool:
    """A damaged file may not be known by its header, so this goes by names alone."""
    return name in (CURRENT, KEPT_LOG, SCRUB_FILE, SUMMARIES_FILE) or bool(
        number_of(name.removesuffix(".cut"))) or ingested_after(name) is not None


def finish(directory: str, store: Any, clock: Any, identity: Any) -> None:
    """With the new store, before a member uses it. Raises OSError, EngineError and StoreError."""
    if (folder := unfinished(directory)) is None:
        return
    store.has_room()
    note_lost_disk(store, clock)
    store.engine.sync()
    identity.history = secrets.token_hex(8)        # the new log does not continue the old one
    identity.write()
    forget_runs(directory, identity.generation)
    folder = folder.rename(folder.with_name(folder.name.removesuffix(UNFINISHED)))
    Disk().sync_directory(directory)
    log.warning("the damaged data lies in %s now, and this node is refilled from the other replicas. Delete "
                "that folder when `resp-kv status` says healthy", folder)
