"""Filling a folder so that nobody takes a part of it for the whole.

    FOLDER/resp-kv-unfinished      the mark: nodes and tools refuse the folder while it is there
    FOLDER/resp-kv-unfinished.d/   the files, until all of them are written; then they move up

One rename would be simpler, but FOLDER may be a mount point. The command keeps the mark locked, and lists
in it the names that it is about to move. So the next run can tell that this one was killed, and knows which
files to take back. It deletes no others.
"""

import contextlib
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from engine.files.empty_folder import content_among
from resp_kv.atomic_file import sync_path
from resp_kv.cli.failure import Failure
from resp_kv.cli.files.leftovers import try_lock
from resp_kv.shell.unfinished_folder import MARK

STAGE = f"{MARK}.d"


@contextlib.contextmanager
def staged(folder: Path) -> Iterator[Path]:
    """Give a private folder whose files move into `folder` when the block succeeds.

    `folder` must be new, empty, or left by a killed run. Raises Failure, and leaves nothing behind then."""
    is_new = not folder.exists()
    try:
        if not (folder / MARK).exists():
            check_empty(folder)
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        with marked(folder) as mark:
            (folder / STAGE).mkdir(mode=0o700)
            yield folder / STAGE
            check_empty(folder, MARK, STAGE)
            move_up(folder, mark)
    except OSError as error:
        raise Failure(f"cannot write {folder}: {error}") from None
    finally:
        if is_new:
            with contextlib.suppress(OSError):         # succeeds only if the folder was not filled
                folder.rmdir()


@contextlib.contextmanager
def marked(folder: Path) -> Iterator[BinaryIO]:
    """Give the locked mark of an otherwise empty folder. It stays only while there is something to undo."""
    with open(os.open(folder / MARK, os.O_CREAT | os.O_RDWR | os.O_NOFOLLOW, 0o600), "r+b", 0) as mark:
        if not try_lock(mark.fileno()) or not os.fstat(mark.fileno()).st_nlink:
            raise Failure(f"another resp-kv is filling {folder}")
        if moved := moved_names(folder, mark):
            check_empty(folder, MARK, STAGE, *moved)   # or an earlier release may have run a node here
        try:
            undo(folder, mark)
            check_empty(folder, MARK)
            sync_path(folder)
            yield mark
        except BaseException:
            undo(folder, mark)
            (folder / MARK).unlink()
            raise
        (folder / MARK).unlink()
        sync_path(folder)


def move_up(folder: Path, mark: BinaryIO) -> None:
    stage = folder / STAGE
    for path in stage.rglob("*"):
        sync_path(path)
    names = sorted(os.listdir(stage))
    mark.write(b"/".join(map(os.fsencode, names)) + b"/")
    os.fsync(mark.fileno())
    for name in names:
        (stage / name).rename(folder / name)
    stage.rmdir()
    sync_path(folder)


def moved_names(folder: Path, mark: BinaryIO) -> list[str]:
    """Return the names that `move_up` has put into the folder."""
    mark.seek(0)
    listed = set(map(os.fsdecode, mark.read().split(b"/")[:-1]))
    return [name for name in content_among(os.listdir(folder))
            if name in listed and not (folder / STAGE / name).exists()]


def undo(folder: Path, mark: BinaryIO) -> None:
    for name in moved_names(folder, mark):
        if (folder / name).is_dir():
            shutil.rmtree(folder / name)
        else:
            (folder / name).unlink()
    mark.seek(0)
    mark.truncate()
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(folder / STAGE)


def check_empty(folder: Path, *besides: str) -> None:
    if folder.exists() and (not folder.is_dir() or set(content_among(os.listdir(folder))) - {*besides}):
        raise Failure(f"{folder} is not empty: choose another folder, or move away what is there")
