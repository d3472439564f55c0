"""The name of an export: what it may replace, and getting it only when it is complete."""

import contextlib
import glob
import os
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from engine.files.file_names import LOCK
from resp_kv.atomic_file import sync_folder_of
from resp_kv.cli.failure import Failure
from resp_kv.cli.files.data_folders import check_unused
from resp_kv.cli.files.leftovers import is_abandoned, try_lock
from resp_kv.cli.output import escape

PART = ".resp-kv-part"
START_BYTES = 10
RDB_START = re.compile(rb"REDIS\d{4}|VALKEY\d{3}")
# An export goes on with a library, a database or its end. A server begins with notes about itself.
EXPORT_START = re.compile(rb"REDIS\d{4}[\xf5\xfe\xff]")


@contextlib.contextmanager
def replacing(path: Path) -> Iterator[BinaryIO]:
    """Give a new file, which gets this name when the block succeeds. Raises Failure, OSError."""
    check_replaceable(path)
    prefix = f"{os.fsdecode(os.fsencode(path.name)[:100])}."
    for leftover in filter(is_abandoned, path.parent.glob(f"{glob.escape(prefix)}*{PART}")):
        leftover.unlink(missing_ok=True)
    descriptor, part = tempfile.mkstemp(PART, prefix, path.parent)
    try:
        with open(descriptor, "w+b") as file:
            try_lock(descriptor)
            yield file
            check_replaceable(path)        # an export may take hours
            os.replace(part, path)
    except BaseException:
        with contextlib.suppress(OSError):
            os.unlink(part)
        raise
    with contextlib.suppress(PermissionError):         # a folder that may be written, but not read
        sync_folder_of(path)


def check_replaceable(path: Path) -> None:
    """Raise Failure unless the path is free, an empty file or an earlier export."""
    if not os.path.lexists(path):
        return
    start = None
    if path.is_file():
        with open(path, "rb") as file:
            start = file.read(START_BYTES)
    if start == b"" and not path.is_symlink():
        if path.name == LOCK:
            check_unused(path.parent)
    elif not EXPORT_START.match(start or b""):
        what = "was not written by resp-kv export" if RDB_START.match(start or b"") else "is no RDB file"
        raise Failure(f"{escape(path)} exists and {what}: choose another name, or remove it first")
