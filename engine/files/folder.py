"""A data directory that one engine has to itself.

It stays open as long as the engine: the fsync that makes a new log segment durable then needs no
descriptor, which a process that is full of connections may not get. A folder that cannot be opened
would look like a failed fsync, and after one of these writes are refused until a restart.

A failed fsync of the log is marked for the next start by a LOCK of one zero byte. That needs neither space
nor a descriptor. Nor need it be durable, because the pages that it warns of do not outlive the mount.
"""

from contextlib import AbstractContextManager, closing, nullcontext, suppress
from typing import Any

from engine.errors import DirectoryInUse
from engine.files.file_names import LOCK


class Folder:
    def __init__(self, disk, path):
        """Makes the folder if need be. Raises DirectoryInUse, OSError."""
        self.disk, self.path = disk, path
        disk.make_directory(path)
        self.lock = take_lock(disk, path)
        try:
            self.file = disk.open(path)
        except OSError:
            self.lock.close()
            raise

    def sync(self):
        self.disk.sync_directory(self.path, self.file)

    def has_failed_sync(self) -> bool:
        return bool(self.lock.size == 1 and self.lock.read(1, 0) == b"\0")

    def mark_failed_sync(self) -> None:
        with suppress(OSError):
            if not self.lock.size:
                self.lock.truncate(1)

    def clear_failed_sync(self) -> None:
        with suppress(OSError):
            if self.has_failed_sync():
                self.lock.truncate(0)

    def close(self):
        self.file.close()
        self.lock.close()


def locked(disk: Any, path: str) -> AbstractContextManager[Any]:
    """Keep engines out of a folder during a `with`. It creates no file. Raises DirectoryInUse, OSError."""
    return closing(take_lock(disk, path)) if disk.exists(f"{path}/{LOCK}") else nullcontext()


def take_lock(disk: Any, path: str) -> Any:
    if (lock := disk.lock(f"{path}/{LOCK}")) is None:
        raise DirectoryInUse(f"{path} is open in another process (its LOCK is in use)")
    return lock
