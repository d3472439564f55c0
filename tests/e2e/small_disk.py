"""A disk that gets full: a file system in memory or in an image, which needs root and the right to mount."""

import contextlib
import os
import shutil
import subprocess

import pytest

XFS_MEGABYTES_MIN = 300
EXT3_MEGABYTES_MIN = 8                     # it has no fallocate, so its padding must be written
PACKAGES = {"ext3": "e2fsprogs", "ext4": "e2fsprogs", "xfs": "xfsprogs", "btrfs": "btrfs-progs"}
# As on a large disk: blocks of 4 KB, and 5% of them for root alone.
EXT_OPTIONS = ("-b", "4096", "-m", "5", "-J", "size=4")
FORMAT_OPTIONS = {"ext3": EXT_OPTIONS, "ext4": EXT_OPTIONS, "xfs": (), "btrfs": ()}


@contextlib.contextmanager
def small_disk(folder, megabytes, kind="tmpfs", *, format_options=()):
    """Makes the folder one with so many megabytes free; skips the test where that is not possible."""
    folder.mkdir(parents=True)
    with contextlib.ExitStack() as stack:
        if kind == "tmpfs":
            source, options = "tmpfs", f"size={megabytes}m"
        else:
            source, options = folder.with_suffix(".image"), "loop"
            stack.callback(source.unlink, missing_ok=True)
            format_image(source, kind, megabytes, format_options)
        done = subprocess.run(["mount", "-t", kind, "-o", options, source, folder],
                              capture_output=True, text=True)
        if done.returncode:
            pytest.skip(f"a small disk with {kind} cannot be mounted here: {done.stderr.strip()}")
        stack.callback(subprocess.run, ["umount", "-l", folder], check=True)
        if kind != "tmpfs":
            pad(folder, megabytes)
        yield folder


def format_image(path, kind, megabytes, options):
    """The image is sparse, and larger than what shall be free."""
    program = shutil.which(f"mkfs.{kind}", path=f"{os.environ['PATH']}:/usr/sbin")
    if program is None:
        pytest.skip(f"mkfs.{kind} is not installed (apt-get install {PACKAGES[kind]})")
    path.touch()
    os.truncate(path, ((EXT3_MEGABYTES_MIN if kind == "ext3" else XFS_MEGABYTES_MIN) + 2 * megabytes) << 20)
    subprocess.run([program, "-q", *FORMAT_OPTIONS[kind], *options, path], check=True)


def pad(folder, megabytes):
    space = os.statvfs(folder)
    with open(folder / "padding", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - (megabytes << 20))
