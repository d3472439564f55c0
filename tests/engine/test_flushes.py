"""A thousand FLUSHALLs leave what one leaves: in memory, in the log's replay and in the manifest."""

import random
import shutil

import pytest

from engine import Batch, Options
from engine.files.disk_faulty import FaultyDisk

DATABASES = 16


def flush_all(engine, sync=False):
    batch = Batch()
    for database in range(DATABASES):
        batch.delete_range(b"", b"", offset=0, byte=database)
    engine.write(batch, sync=sync)


def content(engine):
    return {record.key: record.value for record in engine.scan()}


def test_many_are_as_one(open_engine, tmp_path):
    engine = open_engine()
    for i in range(2_000):
        engine.put(b"\1key", b"%d" % i)
        flush_all(engine)
    engine.put(b"\2key", b"after")
    assert engine.stats()["range_deletes"] == DATABASES
    shutil.copytree(tmp_path / "data", tmp_path / "killed")
    again = open_engine(tmp_path / "killed")
    assert again.stats()["range_deletes"] == DATABASES
    assert content(again) == content(engine) == {b"\2key": b"after"}


def test_flushes_of_the_memtable_do_not_pile_them_up(open_engine):
    engine = open_engine()
    for i in range(20):
        engine.put(b"\1key", b"%d" % i)
        flush_all(engine)
        engine.flush()
    assert engine.stats()["range_deletes"] == len(engine.manifest.state.ranges) == DATABASES
    engine.close()
    engine = open_engine()
    assert engine.stats()["range_deletes"] == DATABASES and content(engine) == {}


@pytest.mark.slow
def test_a_manifest_that_is_full_of_them_shrinks_at_the_next_start(open_engine):
    engine = open_engine()
    engine.manifest.append({"ranges": [
        ["", "", i, 0, 0, i % DATABASES, i] for i in range(1, 50_000)]})
    engine.close()
    engine = open_engine()
    assert engine.stats()["range_deletes"] == len(engine.manifest.state.ranges) == DATABASES


@pytest.mark.parametrize("seed", range(4))
def test_a_lost_repetition_does_not_bring_back_what_the_first_one_deleted(open_engine, tmp_path, seed):
    """The first is in tables by then, and the log that held it is gone; the second is not yet synced."""
    disk = FaultyDisk()
    engine = open_engine(disk=disk)
    engine.put(b"\1key", b"deleted")
    engine.flush()
    flush_all(engine, sync=True)
    engine.seal()
    flush_all(engine)
    engine.run_steps(kind="flush")
    disk.crash_copy(f"{tmp_path}/data", f"{tmp_path}/crashed", random.Random(seed))
    assert content(open_engine(tmp_path / "crashed")) == {}


def test_a_table_is_written_back_while_it_grows(open_engine):
    def note(operation, path, count):
        if path.endswith(".sst") and operation in ("write", "write_back"):
            dirty.append(dirty[-1] + (count if operation == "write" else -count))

    dirty = [0]
    engine = open_engine(options=Options(memtable_bytes=32 << 20), disk=FaultyDisk(note))
    for number in range(1500):
        engine.put(b"%d" % number, random.randbytes(4000))
    engine.flush()
    assert engine.stats()["flush_bytes"] > 5 << 20 and max(dirty) < 3 << 20


@pytest.mark.slow
def test_writers_follow_the_pace_of_a_slow_flush(open_engine):
    """The time is simulated: the flush writes 80 MB a second, and a writer obeys the delays meanwhile."""
    def write_meanwhile(operation, path, count):
        if path.endswith(".sst") and operation == "write":
            left_usec = count / 80
            while left_usec > 0:
                assert engine.write_room() == 1
                engine.put(random.randbytes(8), value)
                delays.append(engine.write_delay_usec_per_kib())
                left_usec -= 10 * (1 + delays[-1])

    disk, delays, value = FaultyDisk(), [], bytes(10 << 10)
    disk.instant = True
    engine = open_engine(options=Options(memtable_bytes=256 << 20, compression_level=0), disk=disk)
    while engine.view.sealed is None:
        engine.put(random.randbytes(8), value)
    step = engine.take_step()
    disk.fault = write_meanwhile
    step.run()
    disk.fault = None
    assert engine.finish(step) is None
    assert 0 < sorted(delays)[len(delays) * 99 // 100] < 60         # microseconds for each KiB
