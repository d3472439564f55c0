"""The files that the engine is done with, but that a checkpoint, a backup or the kept log still has."""

import contextlib
import os
from collections import Counter
from collections.abc import Iterator
from typing import Any

from resp_kv.shell.storage.keeping_disk import FOLDER as KEPT_LOG
from resp_kv.shell.storage.own_files import BACKUP, CHECKPOINT

FOLDERS = {"checkpoint": CHECKPOINT, "backup": BACKUP, "kept_log": KEPT_LOG}
SUFFIXES = (".sst", ".log", ".ingested")


def kept_files(directory: str, tables: list[Any]) -> tuple[Counter[str], dict[int, str]]:
    """Return the bytes of these files by kind, and for the number of each of the `tables` that such a folder
    shares, its kind. A file with several links counts once. A replaced table counts even while its
    removal is still to come, since that starts no new sample."""
    sizes: Counter[str] = Counter()
    sharers: dict[int, str] = {}
    kept = [(kind, about) for kind, folder in FOLDERS.items()
            for _, about in files_in(os.path.join(directory, folder))]
    if not kept:
        return sizes, sharers
    numbers = {os.path.basename(table.path): table.number for table in tables}
    counted = {about.st_ino: numbers.get(name) for name, about in files_in(directory)
               if name in numbers or not name.endswith(".sst")}
    for kind, about in kept:
        if about.st_ino not in counted:
            counted[about.st_ino] = None
            sizes[kind] += max(about.st_size, about.st_blocks * 512)
        elif (number := counted[about.st_ino]) is not None:
            sharers.setdefault(number, kind)
    return sizes, sharers


def last_changes(directory: str) -> dict[str, int]:
    """Return when each of the folders that exist has gained or lost a file."""
    changes = {}
    for folder in FOLDERS.values():
        with contextlib.suppress(OSError):
            changes[folder] = os.stat(f"{directory}/{folder}").st_mtime_ns
    return changes


def files_in(folder: str) -> Iterator[tuple[str, os.stat_result]]:
    with contextlib.suppress(OSError):
        for name in os.listdir(folder):
            if name.endswith(SUFFIXES):
                with contextlib.suppress(FileNotFoundError):
                    yield name, os.stat(os.path.join(folder, name))
