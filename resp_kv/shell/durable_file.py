"""Small files that are replaced as a whole and survive a power failure, such as who this node is."""

import errno
import os
from contextlib import suppress

from engine.files.disk_reserve import Reserve
from resp_kv.atomic_file import sync_folder_of, write_and_rename

NO_SPACE = (errno.ENOSPC, errno.EDQUOT)


def replace_file(path, content):
    """`path` holds these bytes when this returns. What it holds already is not written again, and a full
    disk takes the rest from the folder's reserve, so that a node can start there."""
    if read_file(path) != content:
        Reserve(os.path.dirname(path)).spend_on(write_and_rename, path, content)


def remove_file(path):
    """There is no such file when this returns, also after a power failure."""
    with suppress(FileNotFoundError):
        os.remove(path)
    sync_folder_of(path)


def read_file(path):
    """Its bytes, None if there is no such file."""
    try:
        with open(path, "rb") as file:
            return file.read()
    except FileNotFoundError:
        return None
