"""Evidence that a file system has stayed mounted, and so has kept what was written to it without a sync.

Unsynced writes belong to the kernel's superblock, which all mounts of a file system share. A container that
restarts gets a new mount of the same superblock, so a mount id would be the wrong evidence.

ext4, XFS and Btrfs have a folder in /sys/fs for just as long as the superblock lives. The kernel counts the
inode numbers of such folders upwards, and shows the same ones in every namespace (decision 0039).
"""

import contextlib
import fcntl
import os
import uuid
from pathlib import Path

SYS = Path("/sys")
NAMED_BY_DEVICE = ("ext4", "xfs")
# From linux/btrfs.h: the request, the size of its answer, and where that has the file system's UUID.
BTRFS_IOC_FS_INFO = 0x8400941F
FS_INFO_BYTES = 1024
FSID = slice(16, 32)


def superblock_id(directory: str) -> bytes | None:
    """Return a line that stays the same while the folder's superblock lives, and that no other superblock of
    this boot has. Return None where the system does not tell."""
    with contextlib.suppress(OSError):
        for folder in candidates(directory):
            if folder.is_dir():
                return os.fsencode(f"{folder.parent.name} {folder.stat().st_ino}\n")
    return None


def candidates(directory: str) -> list[Path]:
    """Return the folders in /sys that may stand for the superblock. Raises OSError."""
    number = os.stat(directory).st_dev
    if not os.major(number):               # Btrfs may span several devices, and reports none of them
        return [SYS / "fs/btrfs" / btrfs_uuid(directory)]
    device = (SYS / f"dev/block/{os.major(number)}:{os.minor(number)}").readlink().name
    return [SYS / "fs" / kind / device for kind in NAMED_BY_DEVICE]


def btrfs_uuid(directory: str) -> str:
    """Raises OSError on any other file system."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        return str(uuid.UUID(bytes=fcntl.ioctl(descriptor, BTRFS_IOC_FS_INFO, bytes(FS_INFO_BYTES))[FSID]))
    finally:
        os.close(descriptor)
