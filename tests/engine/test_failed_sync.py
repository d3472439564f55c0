"""A start after a failed fsync, whose pages are still readable and will never be written."""

import errno
import os
import random
import shutil

import pytest

from engine import Engine
from engine.errors import Poisoned
from engine.files.disk_cache import matches_disk
from engine.files.disk_faulty import FaultyDisk
from tests.engine.test_engine_faults import failing, keys

OLD = [b"old %02d" % number for number in range(30)]
NEW = [b"new %02d" % number for number in range(30)]


def write(engine, names):
    for name in names:
        engine.put(name, b"v" * 300, sync=True)


@pytest.fixture(params=[False, True], ids=["appended", "into zeros"])
def disk(request, open_engine):
    """The disk of an engine that has been stopped after a failed sync."""
    disk = FaultyDisk()
    disk.instant = True
    engine = open_engine(disk=disk)
    engine.syncs_each_commit = request.param
    write(engine, OLD)
    disk.fault = failing("sync", errno.EIO, ".log")
    with pytest.raises(Poisoned):
        engine.put(b"unsure", b"v" * 3000, sync=True)
    engine.close()
    disk.fault = None
    return disk


def keys_after_power_loss(disk, tmp_path, small):
    disk.crash_copy(f"{tmp_path}/data", f"{tmp_path}/after", random.Random(0))
    with Engine.open(tmp_path / "after", small) as engine:
        found = keys(engine)
    shutil.rmtree(tmp_path / "after")
    return found


@pytest.mark.parametrize("is_marked", [True, False])
def test_what_is_replayed_is_stored_before_new_writes(disk, open_engine, tmp_path, small, is_marked):
    assert keys_after_power_loss(disk, tmp_path, small) == OLD
    if not is_marked:                      # the process was killed before it heard of the failure
        os.truncate(tmp_path / "data" / "LOCK", 0)
    engine = open_engine(disk=disk)
    assert "stored again" in engine.reports[0]
    write(engine, NEW)
    assert keys_after_power_loss(disk, tmp_path, small) == keys(engine) == [*NEW, *OLD, b"unsure"]
    engine.close()
    assert not open_engine(disk=disk).reports


def test_the_mark_is_enough(disk, open_engine):
    assert open_engine().stats()["flushes"] == 1


def test_the_power_may_go_during_that_start(disk, open_engine, tmp_path, small):
    def lose_power(operation, path, count):
        if operation not in ("read", "open"):
            found.append(keys_after_power_loss(disk, tmp_path, small))

    found, disk.fault = [], lose_power
    open_engine(disk=disk)
    disk.fault = None
    assert {tuple(each) for each in found} == {tuple(OLD), (*OLD, b"unsure")}


@pytest.mark.parametrize("suffix", [".sst", ""])
def test_without_room_for_the_flush_only_reads_are_served(disk, open_engine, tmp_path, small, suffix):
    disk.fault = failing("create", errno.ENOSPC, suffix)
    engine = open_engine(disk=disk)
    assert keys(engine) == [*OLD, b"unsure"]
    with pytest.raises(Poisoned, match="cannot be stored again"):
        write(engine, NEW)
    engine.close()
    assert keys_after_power_loss(disk, tmp_path, small) == OLD
    disk.fault = None
    write(open_engine(disk=disk), NEW)
    assert keys_after_power_loss(disk, tmp_path, small) == [*NEW, *OLD, b"unsure"]


def test_a_start_after_a_kill_writes_no_table(open_engine, tmp_path):
    engine = open_engine()
    write(engine, OLD)
    engine.put(b"unsynced", b"v" * 9000)
    again = open_engine(shutil.copytree(engine.path, tmp_path / "killed"))
    assert not again.reports and not again.version.tables()


def test_a_file_of_several_pieces_matches_its_disk(tmp_path):
    (tmp_path / "file").write_bytes(random.Random(0).randbytes(2_500_001))
    assert matches_disk(str(tmp_path / "file"), 5000)
