"""A spool that needs no descriptor of its own while it is short.

Thousands of clients may each have some kilobytes to spool, and their sockets have taken most descriptors. So
each begins in an extent of one sparse file, and moves to a file of its own when it outgrows that.
"""

import weakref
from typing import Any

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
            self.punch(self.extent, EXTENT_BYTES)
            self.shared.free_extents.append(self.extent)
            self.shared, self.fd = None, -1
        super().close()


class SharedFile:
    """It ends with its last ClientSpool. An extent is named by its offset."""

    def __init__(self) -> None:
        self.spool = Spool(descriptors_left_min=0)
        self.free_extents: list[int] = []
        self.size = 0

    def take_extent(self) -> int:
        if self.free_extents:
            return self.free_extents.pop()
        self.size += EXTENT_BYTES
        return self.size - EXTENT_BYTES


current: weakref.ref[SharedFile] | None = None


def shared_file() -> SharedFile:
    """Raises OSError."""
    global current
    file = None if current is None else current()
    if file is None:
        file = SharedFile()
        current = weakref.ref(file)
    return file
