"""A spool that needs no descriptor of its own while it is short.

Thousands of clients may each have some kilobytes to spool, and their sockets have taken most descriptors. So
each begins in an extent of one sparse file, and moves to a file of its own when it outgrows that.

Freeing the disk space of an extent can take milliseconds, so a thread does it (`punch_stale_extents`).
"""

import time
import weakref
from contextlib import suppress
from typing import Any

from resp_kv.resp import spool
from resp_kv.resp.spool import Spool

EXTENT_BYTES = 1 << 20


class ClientSpool(Spool):
    """A Spool in all but `truncate`. `fd` and `start` may change with each `append`."""

    shared: "SharedFile | None" = None

    def __init__(self) -> None:
        self.shared = shared_file()
        self.fd = self.shared.spool.fd
        self.extent = self.start = self.end = self.punched = self.shared.take_extent()

    def append(self, text: Any) -> None:
        if self.shared is not None and self.end + len(text) > self.extent + EXTENT_BYTES:
            self.move_to_own_file()
        super().append(text)

    def move_to_own_file(self) -> None:
        own, queued = Spool(), bytearray(len(self))
        self.read_into(queued)
        own.append(queued)
        self.close()
        self.fd, own.fd = own.fd, -1
        self.start, self.end, self.punched = own.start, own.end, own.punched

    def close(self) -> None:
        if self.shared is not None:
            self.shared.stale_extents.append(self.extent)
            stale_files.add(self.shared)
            self.shared, self.fd = None, -1
        super().close()


class SharedFile:
    """It ends when it has neither a ClientSpool nor a stale extent. An extent is named by its offset."""

    def __init__(self) -> None:
        self.spool, self.folder = Spool(descriptors_left_min=0), spool.folder
        self.stale_extents: list[int] = []     # unused, but they still take disk space
        self.free_extents: list[int] = []
        self.size = 0

    def take_extent(self) -> int:
        with suppress(IndexError):             # the thread may take the last one at any moment
            return self.stale_extents.pop()
        if self.free_extents:
            return self.free_extents.pop()
        self.size += EXTENT_BYTES
        return self.size - EXTENT_BYTES


current: weakref.ref[SharedFile] | None = None
stale_files: set[SharedFile] = set()           # those that may have stale extents


def shared_file() -> SharedFile:
    """Raises OSError."""
    global current
    file = None if current is None else current()
    if file is None or file.folder != spool.folder:
        file = SharedFile()
        current = weakref.ref(file)
    return file


def punch_stale_extents(seconds: float) -> None:
    """Free their disk space for about so long at most. One thread at a time may call it."""
    end_s = time.monotonic() + seconds
    while stale_files and time.monotonic() < end_s:
        file = stale_files.pop()
        with suppress(IndexError):
            extent = file.stale_extents.pop()
            stale_files.add(file)
            file.spool.punch(extent, EXTENT_BYTES)
            file.free_extents.append(extent)
