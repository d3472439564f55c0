"""The kernel's page cache, for whoever wants to know what the disk itself holds."""

import errno
import mmap
import os
from contextlib import suppress
from typing import Any

PAGE_BYTES = 4096              # also what a disk can fail to read at least
PIECE_BYTES = 1 << 20


def evict(file: Any, offset: int, length: int) -> None:
    """Drop a part of a file from the page cache; with a length of 0, all from the offset on. The kernel keeps
    pages that are named only in part."""
    with suppress(OSError):
        before = offset % PAGE_BYTES
        os.posix_fadvise(file.fileno(), offset - before, length and before + length + PAGE_BYTES,
                         os.POSIX_FADV_DONTNEED)


def matches_disk(path: str, offset: int) -> bool:
    """Return whether a file reads the same past the page cache as through it, from the offset on. A file
    system that cannot bypass the cache is believed."""
    try:
        with (open(path, "rb", buffering=0) as cached,
              open(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as direct,
              mmap.mmap(-1, PIECE_BYTES) as pages):            # O_DIRECT needs aligned memory
            for at in range(offset - offset % PAGE_BYTES, os.fstat(cached.fileno()).st_size, PIECE_BYTES):
                expected = os.pread(cached.fileno(), PIECE_BYTES, at)
                count = os.preadv(direct.fileno(), [pages], at)
                if pages[:count] != expected:
                    return False
    except OSError as error:
        return error.errno == errno.EINVAL
    return True
