"""Replacing a small file in one step, so that a crash or a power failure leaves the old or the new one."""

import os
from contextlib import suppress
from pathlib import Path


def write_and_rename(path: str | Path, content: bytes, mode: int = 0o666, suffix: str = ".new") -> None:
    """Write the file under its name with `suffix`, and rename it. The umask applies to `mode`."""
    temporary = Path(f"{path}{suffix}")
    temporary.unlink(missing_ok=True)              # a leftover would keep its own mode
    try:
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
    except OSError:
        with suppress(OSError):
            temporary.unlink()
        raise
    sync_folder_of(path)


def sync_folder_of(path: str | Path) -> None:
    sync_path(os.path.dirname(path) or ".")


def sync_path(path: str | Path) -> None:
    """Make a file or a folder durable."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
