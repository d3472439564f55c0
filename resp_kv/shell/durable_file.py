"""Small files that are replaced as a whole and survive a power failure, such as who this node is."""

import errno
import os
from contextlib import suppress

from engine.files.disk_reserve import Reserve

NO_SPACE = (errno.ENOSPC, errno.EDQUOT)


def replace_file(path, content):
    """`path` holds these bytes when this returns. What it holds already is not written again, and a full
    disk takes the rest from the folder's reserve, so that a node can start there."""
    if read_file(path) != content:
        Reserve(os.path.dirname(path)).spend_on(write_and_rename, path, content)


def write_and_rename(path, content):
    temporary = path + ".new"
    with open(temporary, "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    os.replace(temporary, path)
    sync_folder_of(path)


def remove_file(path):
    """There is no such file when this returns, also after a power failure."""
    with suppress(FileNotFoundError):
        os.remove(path)
    sync_folder_of(path)


def sync_folder_of(path):
    folder = os.open(os.path.dirname(path) or ".", os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def read_file(path):
    """Its bytes, None if there is no such file."""
    try:
        with open(path, "rb") as file:
            return file.read()
    except FileNotFoundError:
        return None
