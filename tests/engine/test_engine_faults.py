"""Full disks, failed fsyncs, power failures and kill -9: what was acknowledged stays."""

import errno
import os
import random
import resource
import shutil
import signal
import subprocess
import sys

import pytest

from engine import Batch, Engine
from engine.errors import DiskFull, Poisoned, WriteRefused
from engine.files.disk_faulty import FaultyDisk
from tests.sizes import long


def keys(engine):
    return [record.key for record in engine.scan()]


def failing(operation, code, suffix=""):
    def fault(asked, path, count):
        if asked == operation and path.endswith(suffix):
            raise OSError(code, os.strerror(code), path)

    return fault


@pytest.mark.parametrize("operation", ["reserve", "write"])
def test_a_full_disk_refuses_writes_until_there_is_space(open_engine, operation):
    disk = FaultyDisk()
    engine = open_engine(disk=disk)
    engine.put(b"before", b"v", sync=True)
    disk.fault = failing(operation, errno.ENOSPC, ".log")
    refused = 0
    for i in range(200):
        try:
            engine.put(b"full%03d" % i, b"x" * 1000)
        except DiskFull as error:
            refused += 1
            assert "disk is full" in str(error)
    assert refused
    assert engine.get(b"before").value == b"v"  # reads go on
    disk.fault = None
    engine.put(b"after", b"v", sync=True)
    engine.close()
    found = keys(open_engine())
    assert b"before" in found and b"after" in found


def full():
    """A disk without a free byte."""
    def fault(operation, path, count):
        if operation in ("create", "reserve", "write"):
            raise OSError(errno.ENOSPC, "No space left on device", path)

    return fault


@pytest.mark.parametrize("flushed", [False, True])
def test_a_full_disk_is_opened_for_reads_and_later_for_writes(open_engine, tmp_path, flushed):
    engine = open_engine(tmp_path / "source")
    engine.put(b"before", b"1", sync=True)
    if flushed:
        engine.flush()
    shutil.copytree(tmp_path / "source", tmp_path / "data")
    disk = FaultyDisk(full())
    for _ in range(3):
        engine = open_engine(disk=disk)
        assert any("no space" in report.lower() for report in engine.reports)
        assert engine.get(b"before").value == b"1" and keys(engine) == [b"before"]
        for _ in range(2):
            with pytest.raises(DiskFull, match="the disk is full"):
                engine.write_room()
            with pytest.raises(DiskFull, match="the disk is full"):
                engine.put(b"refused", b"v")
        engine.close()
    engine = open_engine(disk=disk)
    disk.fault = None
    engine.put(b"after", b"v", sync=True)
    shutil.copytree(tmp_path / "data", tmp_path / "killed")
    assert keys(open_engine(tmp_path / "killed")) == [b"after", b"before"]
    engine.flush()
    engine.put(b"later", b"v")
    engine.close()
    engine = open_engine()
    assert keys(engine) == [b"after", b"before", b"later"] and engine.reports == []


def test_without_free_descriptors_writes_flushes_and_compactions_go_on(open_engine):
    """Connections may take all that a process can open."""
    engine = open_engine()
    engine.put(b"before", b"v", sync=True)
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    taken = []
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, limits[1]))
    try:
        with pytest.raises(OSError, match="Too many open files"):
            while True:
                taken.append(os.open(os.devnull, os.O_RDONLY))
        for i in range(12):
            engine.put(b"%d" % i, b"v", sync=True)
            engine.flush()
            engine.run_steps(0, engine.greatest_hlc)
        with pytest.raises(OSError, match="Too many open files"):
            os.open(os.devnull, os.O_RDONLY)
    finally:
        for descriptor in taken:
            os.close(descriptor)
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    assert engine.stats()["flushes"] == 12 and engine.stats()["compactions"] > 0
    engine.close()
    assert len(keys(open_engine())) == 13


def test_a_write_that_stops_half_way_leaves_no_torn_frame(open_engine):
    disk = FaultyDisk()
    engine = open_engine(disk=disk)
    engine.put(b"before", b"v")

    def half(operation, path, count):
        if operation == "write" and path.endswith(".log"):
            if count <= 50:
                raise OSError(errno.ENOSPC, "no space", path)
            return count - 50

    disk.fault = half
    with pytest.raises(DiskFull):
        engine.put(b"half", b"x" * 200)
    disk.fault = None
    engine.put(b"after", b"v")
    engine.close()
    engine = open_engine()
    assert engine.reports == []
    assert {b"before", b"after"} <= set(keys(engine))


@pytest.mark.parametrize("operation", ["sync", "write"])
def test_a_failed_fsync_or_write_poisons(open_engine, operation):
    disk = FaultyDisk()
    engine = open_engine(disk=disk)
    engine.put(b"before", b"v", sync=True)
    disk.fault = failing(operation, errno.EIO, ".log")
    with pytest.raises(Poisoned):
        engine.put(b"lost", b"v", sync=True)
    disk.fault = None
    for _ in range(2):
        with pytest.raises(Poisoned):
            engine.put(b"later", b"v")
        with pytest.raises(WriteRefused):
            engine.write_room()
    assert engine.get(b"before").value == b"v"
    assert "failed" in engine.stats()["refused"]
    engine.close()
    engine = open_engine()
    assert b"before" in keys(engine)
    engine.put(b"later", b"v")


@pytest.mark.parametrize("operations", [("write",), ("write", "cut")])
def test_a_failed_write_of_the_log_can_be_repeated(open_engine, operations):
    def fault(asked, path, count):
        if asked == "write" and not halves:
            halves.append(count // 2)
            return count // 2
        if asked in operations:
            raise OSError(errno.EIO, "Input/output error", path)
        return None

    disk, halves = FaultyDisk(), []
    engine = open_engine(disk=disk)
    engine.put(b"before", b"v")
    disk.fault = fault
    with pytest.raises(Poisoned):
        engine.put(b"pending", b"v")
    with pytest.raises((Poisoned, OSError)):
        engine.retry_log()
    disk.fault = None
    with pytest.raises(Poisoned):
        engine.put(b"refused", b"v")
    engine.retry_log()
    engine.put(b"after", b"v")
    engine.close()
    engine = open_engine()
    assert engine.reports == [] and set(keys(engine)) == {b"before", b"pending", b"after"}


def test_a_failed_fsync_is_not_repeated(open_engine):
    disk = FaultyDisk()
    engine = open_engine(disk=disk)
    disk.fault = failing("sync", errno.EIO, ".log")
    with pytest.raises(Poisoned):
        engine.put(b"lost", b"v", sync=True)
    disk.fault = None
    engine.retry_log()
    with pytest.raises(Poisoned):
        engine.put(b"later", b"v")


@pytest.mark.parametrize("operation, suffix", [
    ("write", ".sst"), ("create", ".sst"), ("sync", ".sst"), ("sync_directory", ""),
    ("write", "MANIFEST"), ("sync", "MANIFEST"),
])
def test_a_step_that_fails_is_offered_again(open_engine, operation, suffix):
    disk = FaultyDisk()
    engine = open_engine(disk=disk)
    for i in range(100):
        engine.put(b"%03d" % i, b"v")

    def fault(asked, path, count):
        if asked == operation and suffix in path:
            raise OSError(errno.ENOSPC, "no space", path)

    disk.fault = fault
    for _ in range(3):
        with pytest.raises(OSError, match="no space"):
            engine.flush()
        assert len(keys(engine)) == 100
        assert "no space" in engine.stats()["step_error"]
    disk.fault = None
    engine.flush()
    assert engine.stats()["step_error"] == "" and engine.stats()["entries"] == 100
    engine.run_steps()
    engine.close()
    engine = open_engine()
    assert len(keys(engine)) == 100
    engine.verify()


def test_a_stall_that_cannot_end_is_an_error(open_engine):
    disk = FaultyDisk()
    engine = open_engine(disk=disk)
    disk.fault = failing("write", errno.ENOSPC, ".sst")
    with pytest.raises((DiskFull, OSError)):
        for i in range(10_000):
            engine.put(b"%06d" % i, b"x" * 200)
    with pytest.raises(DiskFull, match="flush"):
        engine.write_room()
    disk.fault = None
    engine.run_steps()
    engine.put(b"again", b"v")


def test_a_flush_without_a_table_makes_the_new_segment_durable_too(tmp_path, small):
    disk = FaultyDisk()
    engine = Engine.open(tmp_path / "d", small, disk=disk)
    batch = Batch()
    batch.delete_range(b"", b"", offset=0, byte=48)
    engine.write(batch)
    engine.flush()
    for seed in range(8):
        disk.crash_copy(f"{tmp_path}/d", f"{tmp_path}/{seed}", random.Random(seed))
        Engine.open(tmp_path / str(seed), small).close()
    engine.close()


WRITER = """
import os, random, sys
from engine import Batch, Engine, Options
seed = int(sys.argv[2])
draw = random.Random(seed)
options = Options(memtable_bytes=256 << 10, log_reserve_bytes=64 << 10, table_bytes_max=64 << 10,
                  level0_tables_trigger=2, level_bytes_base=128 << 10)
engine = Engine.open(sys.argv[1], options)
i = 0
while True:
    batch = Batch()
    for _ in range(draw.randrange(1, 4)):
        batch.put(b"%d-%d" % (seed, i), b"%d" % i * 20)
        i += 1
    engine.write(batch, sync=draw.random() < 0.05)
    os.write(1, b"%d\\n" % i)
    if draw.random() < 0.01:
        engine.run_steps(0, engine.greatest_hlc)
"""


@pytest.mark.slow
@pytest.mark.parametrize("kills", [4, long(20)])
def test_kill_9_under_load_loses_no_acknowledged_write(tmp_path, kills):
    draw = random.Random(1)
    acknowledged = {}
    for round_number in range(kills):
        child = subprocess.Popen(
            [sys.executable, "-c", WRITER, str(tmp_path / "d"), str(round_number)],
            stdout=subprocess.PIPE, env={**os.environ, "PYTHONPATH": os.getcwd()},
        )
        said = b""
        enough = draw.randrange(2_000, 20_000)
        while len(said) < enough:
            piece = os.read(child.stdout.fileno(), 65536)
            assert piece, "the writer died by itself"
            said += piece
        os.kill(child.pid, signal.SIGKILL)
        said += child.stdout.read()
        child.wait()
        child.stdout.close()
        acknowledged[round_number] = int(said[: said.rindex(b"\n")].rsplit(b"\n", 1)[-1])
    with Engine.open(tmp_path / "d") as engine:
        for round_number, count in acknowledged.items():
            for i in range(count):
                record = engine.get(b"%d-%d" % (round_number, i))
                assert record is not None and record.value == b"%d" % i * 20, (round_number, i)
        engine.verify()
