"""A queue of bytes in a file without a name, for what a client's buffers cannot keep in memory.

The file lies in the data folder and vanishes with its descriptor. It is never synced, so short-lived bytes
stay in the page cache, which the kernel can reclaim.
"""

import ctypes
import errno
import os
import resource
import tempfile
from typing import Any

FREE_BYTES_MIN = 128 << 20         # of the disk, which the data needs more
DESCRIPTORS_LEFT_MIN = 256         # the same for the process's files
PUNCH_BYTES = 16 << 20
KEEP_SIZE, PUNCH_HOLE = 1, 2       # modes of fallocate(2)

folder = ""                        # empty: nothing is spooled
libc = ctypes.CDLL(None)


def spool_into(path: str) -> None:
    """Name the folder for all spools of this process."""
    global folder
    folder = path


class Spool:
    """The bytes from `start` to `end` of the file are queued. Creating one and `append` raise OSError."""

    fd = -1

    def __init__(self, descriptors_left_min: int = DESCRIPTORS_LEFT_MIN) -> None:
        if not folder:
            raise OSError(errno.ENOENT, "there is no folder for spools")
        with tempfile.TemporaryFile(buffering=0, dir=folder, prefix="spool-") as file:
            self.fd = os.dup(file.fileno())
        self.start = self.end = self.punched = 0
        if 0 <= resource.getrlimit(resource.RLIMIT_NOFILE)[0] < self.fd + descriptors_left_min:
            self.close()
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    def __len__(self) -> int:
        return self.end - self.start

    def __del__(self) -> None:
        self.close()

    def append(self, text: Any) -> None:
        """Queue all bytes of a buffer, or none."""
        left, end = memoryview(text), self.end
        space = os.fstatvfs(self.fd)
        if space.f_bavail * space.f_frsize < len(left) + FREE_BYTES_MIN:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        while left:
            count = os.pwrite(self.fd, left, end)
            left, end = left[count:], end + count
        self.end = end

    def truncate(self, count: int) -> None:
        """Keep only so many of the queued bytes, and drop the later ones."""
        self.end = self.start + count
        os.ftruncate(self.fd, self.end)

    def read_into(self, room: Any, offset: int = 0) -> None:
        """Fill a buffer with the bytes from this offset in the queue on. They stay queued."""
        left, at = memoryview(room), self.start + offset
        while left:
            count = os.preadv(self.fd, [left], at)
            if not count:
                raise OSError(errno.EIO, "a spool ends too early")
            left, at = left[count:], at + count

    def use(self, count: int) -> None:
        """Drop the first bytes. Their disk space comes back where the file system allows it."""
        self.start += count
        if self.start - self.punched >= PUNCH_BYTES:
            self.punch(0, self.start)
            self.punched = self.start

    def punch(self, offset: int, count: int) -> None:
        libc.fallocate(self.fd, KEEP_SIZE | PUNCH_HOLE, ctypes.c_int64(offset), ctypes.c_int64(count))

    def close(self) -> None:
        if self.fd >= 0:
            fd, self.fd = self.fd, -1
            os.close(fd)
