"""Tells the engine's files from other files with similar names, such as an application's `20261226.log`.

A name is not proof of ownership. Neither is a missing header: it may be damage, which has to stop the start.
A file without our header therefore counts as ours only if its number is one that the engine may be using.
"""

from engine.files.disk import Disk
from engine.files.file_names import number_of, table_name
from engine.files.manifest import State

MAGIC_PREFIX = b"RESPKV"       # of log segments and manifests
SEGMENT_HEADER_BYTES = 32
# How far the counter may be ahead of the last manifest edit. Only files in progress use these numbers.
NUMBERS_AHEAD_MAX = 10_000


def read_header(disk: Disk, path: str) -> bytes:
    """Return the first bytes of a file. Raises OSError."""
    file = disk.open(path)
    try:
        header: bytes = file.read(SEGMENT_HEADER_BYTES, 0)
    finally:
        file.close()
    return header


def is_own_header(header: bytes) -> bool:
    """Return whether a log segment or manifest may begin like this, also one that a crash has torn."""
    return MAGIC_PREFIX.startswith(header[:len(MAGIC_PREFIX)].rstrip(b"\0"))


def has_own_header(disk: Disk, path: str) -> bool:
    """Return whether a file is readable and begins like a log segment or manifest."""
    try:
        return is_own_header(read_header(disk, path))
    except OSError:
        return False


def own_names(disk: Disk, directory: str, names: list[str], state: State) -> list[str]:
    """Return `names` without the numbered files that another program has written."""
    return [name for name in names if not number_of(name) or _is_own(disk, directory, name, state)]


def _is_own(disk: Disk, directory: str, name: str, state: State) -> bool:
    number = number_of(name)
    is_plausible = number <= state.next + NUMBERS_AHEAD_MAX
    if name == table_name(number):             # a table has no header
        return is_plausible or number in state.tables
    is_segment = name.endswith(".log")
    if is_segment and number == state.log:
        return True
    try:
        header = read_header(disk, f"{directory}/{name}")
    except (IsADirectoryError, PermissionError, FileNotFoundError):
        return is_plausible and is_segment and number > state.log
    if header.startswith(MAGIC_PREFIX):
        return True
    may_hold_writes = is_segment and number > state.log and len(header) == SEGMENT_HEADER_BYTES
    return is_plausible and (may_hold_writes or is_own_header(header))
