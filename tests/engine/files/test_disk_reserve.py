"""Files get their room from the reserve, on any file system, and whoever else writes to the full disk."""

import errno
import os
import subprocess
import sys
import zlib
from contextlib import closing, suppress
from pathlib import Path

import pytest

from engine import Engine
from engine.files import disk_reserve
from engine.files.disk_reserve import Reserve, ReserveDisk
from tests.e2e.bad_disk import BadDisk
from tests.e2e.small_disk import small_disk

RESERVE_BYTES = 4 << 20
TMPFS = 0x01021994
NO_SPACE = os.strerror(errno.ENOSPC)
WRITE_REMOTELY = """
import os, subprocess, sys
from engine.files import disk_reserve
folder = sys.argv[1]
disk_reserve.REMOTE = (int(subprocess.check_output(["stat", "-f", "-c", "%t", folder]), 16),)
disk = disk_reserve.ReserveDisk(folder)
disk.reserve.grow_to(1 << 20)
file = disk.create(folder + "/manifest")
try:
    file.append(b"refused")
except OSError as error:
    print(error.strerror, disk.reserve.held_bytes, file.size)
"""


def take_free_space(path):
    with open(path, "ab", buffering=0) as file, suppress(OSError):
        while True:
            os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, 4096)


def test_the_log_grows_though_another_file_has_taken_what_it_was_lent(tmp_path):
    def lend_and_lose(least, _most):
        step = disk.lend_to_log(least)
        take_free_space(folder / "table of a flush")
        return step

    with small_disk(tmp_path / "disk", 8) as folder:
        (folder / "data").mkdir()
        disk = ReserveDisk(folder / "data")
        assert disk.reserve.grow_to(RESERVE_BYTES)
        disk.plan_log_step = lend_and_lose
        with Engine.open(folder / "data", disk=disk) as engine:
            for number in range(3):
                engine.put(b"key", bytes([number]) * 100_000)
            assert engine.get(b"key").value == b"\2" * 100_000
            disk.plan_log_step = None
            os.unlink(folder / "table of a flush")


def test_without_fallocate_it_is_written_as_far_as_there_is_room(tmp_path):
    with small_disk(tmp_path / "disk", 8, "ext3") as folder:
        reserve = Reserve(folder)
        path = Path(reserve.path)
        path.touch()
        os.truncate(path, 2 * RESERVE_BYTES)               # as 0.6.0 has left it there
        assert reserve.held_bytes == 0
        assert reserve.grow_to(RESERVE_BYTES) and Reserve(folder).held_bytes == RESERVE_BYTES
        assert len(zlib.compress(path.read_bytes(), 1)) >= RESERVE_BYTES
        assert not reserve.grow_to(1 << 30)
        assert reserve.held_bytes == path.stat().st_size > 2 * RESERVE_BYTES - (1 << 18)
        assert os.statvfs(folder).f_bavail == 0


@pytest.fixture
def remote(tmp_path, monkeypatch):
    """A full disk with a reserve, which counts as one of a file server. Yields it and an open table."""
    monkeypatch.setattr(disk_reserve, "REMOTE", (TMPFS,))
    with small_disk(tmp_path / "disk", 8) as folder:
        disk = ReserveDisk(folder)
        assert disk.reserve.grow_to(RESERVE_BYTES)
        disk.is_roomy = True
        with closing(disk.create(str(folder / "000001.sst"))) as file:
            file.append(b"cached")
            take_free_space(folder / "ballast")
            yield disk, file


def test_a_remote_write_that_fails_beside_cached_ones_is_not_repeated_and_fails_each_sync(remote):
    disk, file = remote
    with pytest.raises(OSError, match=NO_SPACE):
        file.append(bytes(1 << 20))
    assert disk.reserve.held_bytes == RESERVE_BYTES
    with pytest.raises(OSError, match=NO_SPACE):
        file.sync()
    disk.is_roomy = False
    file.append(b"more")
    with pytest.raises(OSError, match=NO_SPACE):
        file.sync()


def test_remote_writes_draw_on_the_reserve_when_room_is_short(remote):
    disk, file = remote
    disk.is_roomy, content = False, os.urandom(1 << 20)
    file.append(content)
    file.sync()
    assert file.read(2 << 20, 0) == b"cached" + content
    assert disk.reserve.held_bytes == RESERVE_BYTES - len(content)


def test_a_remote_write_whose_sync_finds_no_room_is_taken_back_and_repeated(tmp_path):
    bad = BadDisk(tmp_path)
    bad.fail("sync", error=errno.ENOSPC, suffix="manifest")
    printed = subprocess.check_output([sys.executable, "-c", WRITE_REMOTELY, tmp_path], env=bad.environment,
                                      text=True)
    assert printed == f"{NO_SPACE} 0 0\n"
    assert bad.hits("sync") == 1 + (1 << 20) // disk_reserve.STEP_BYTES
