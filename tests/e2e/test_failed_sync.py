"""A sync fails on a real file system, which then shows pages that it never writes."""

import contextlib
import fcntl
import os
import struct
import subprocess

import pytest
import redis

from tests.e2e.server import Node
from tests.e2e.small_disk import small_disk
from tests.e2e.test_remount import mount_again

FIEMAP = 0xC020660B
REQUEST, EXTENT = struct.Struct("QQIIII"), struct.Struct("QQQ32x")
BAD_FROM, BAD_BYTES = 512 << 10, 64 << 10      # of the segment: beyond its zeros, within its allocated space


def place_on_device(path, offset):
    request = bytearray(REQUEST.pack(offset, 1, 0, 0, 1, 0) + bytes(EXTENT.size))
    with open(path, "rb") as file:
        fcntl.ioctl(file, FIEMAP, request)
    logical, physical, _ = EXTENT.unpack_from(request, REQUEST.size)
    return physical + offset - logical


@contextlib.contextmanager
def bad_blocks(image, offset):
    """Writes to these blocks fail, because they are the only hole in an image on a full file system."""
    with open(image, "r+b") as file:
        os.posix_fallocate(file.fileno(), 0, image.stat().st_size)
    subprocess.run(["fallocate", "-p", "-o", str(offset), "-l", str(BAD_BYTES), image], check=True)
    space = os.statvfs(image)
    with open(image.with_name("filler"), "wb") as file:
        os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize)
    yield
    image.with_name("filler").unlink()


@pytest.mark.parametrize(("kind", "is_marked"), [
    ("ext4", False), *[pytest.param(*case, marks=pytest.mark.long)
                       for case in (("ext4", True), ("xfs", False), ("xfs", True))]])
def test_writes_after_the_restart_outlive_a_remount(tmp_path, kind, is_marked):
    keys = [f"key:{number}" for number in range(100)]
    node = Node(tmp_path, "--appendfsync", "always")
    with small_disk(tmp_path / "host", 520) as host, small_disk(host / "disk", 100, kind) as folder:
        node.data = folder / "data"
        with node:
            assert node.client().set("before", 1)
            [segment] = node.data.glob("*.log")
            with (bad_blocks(folder.with_suffix(".image"), place_on_device(segment, BAD_FROM)),
                  pytest.raises(redis.RedisError)):
                node.client().set("unsure", os.urandom(BAD_FROM + BAD_BYTES))
            assert "fsync of the log failed" in node.log
            node.kill()
            if not is_marked:              # as if it had been killed before it heard of the failure
                os.truncate(node.data / "LOCK", 0)
            node.start()
            client = node.client()
            shown = client.get("unsure")
            assert all(client.set(key, 1) for key in keys)
            node.kill()
            mount_again(folder)
            node.start()
            assert node.client().mget("before", "unsure", *keys) == [b"1", shown, *[b"1"] * len(keys)]
            assert node.log.count("its writes were stored again") == 1
