"""A range that is dropped leaves nothing behind: no record, no tombstone, no timestamp."""

import errno
import os
import random
import shutil

import pytest

from engine import Options
from engine.entries.record import DELETE, Record
from engine.files.disk_faulty import FaultyDisk

SMALL = Options(
    memtable_bytes=64 << 10, log_bytes_max=64 << 10, log_reserve_bytes=4 << 10, block_bytes=128,
    table_bytes_max=4 << 10, level_bytes_base=8 << 10, level_multiplier=2, level0_tables_trigger=2,
)


def put(engine, key, value=b"value", hlc=5, kind=None):
    engine.put_record(Record(key, value, hlc, 1) if kind is None else Record(key, b"", hlc, 1, 0, 0, kind))


def fill(engine, count=400, hlc=5):
    for number in range(count):
        put(engine, b"%04d" % number, b"value" * 20, hlc)
        if number % 100 == 99:
            engine.flush()
    engine.commit()


def content(engine):
    return [record.key for record in engine.scan()]


def rest(engine):
    return [record.key for record in engine.page(b"", b"", 10_000, tombstones=True)[0]]


def test_a_dropped_range_takes_older_versions_again(open_engine):
    engine = open_engine(options=SMALL)
    fill(engine)
    put(engine, b"0150", kind=DELETE, hlc=90)
    engine.commit()
    engine.drop(b"0100", b"0300")
    assert engine.dropping(b"0299", b"03") and not engine.dropping(b"0300", b"04")
    assert content(engine) == [b"%04d" % number for number in (*range(100), *range(300, 400))]
    engine.run_steps()
    assert not engine.dropping(b"", b"")
    assert engine.stats()["range_deletes"] == len(engine.manifest.state.ranges) == 0
    put(engine, b"0150", b"older", hlc=2)
    assert engine.get(b"0150").value == b"older"
    assert engine.greatest_hlc == 90


def test_what_was_only_in_memory_goes_too(open_engine):
    engine = open_engine(options=SMALL)
    put(engine, b"a")
    put(engine, b"b")
    engine.drop(b"a", b"b")
    engine.run_steps()
    assert not engine.dropping(b"", b"") and rest(engine) == [b"b"]
    put(engine, b"a", b"older", hlc=1)
    assert engine.get(b"a").value == b"older"


def test_a_drop_while_a_flush_is_under_way(open_engine):
    engine = open_engine(options=SMALL)
    put(engine, b"a")
    engine.seal()
    step = engine.take_step()
    put(engine, b"a2")
    engine.drop(b"a", b"b")
    step.run()
    engine.finish(step)
    engine.run_steps()
    assert not engine.dropping(b"", b"") and rest(engine) == []


def test_a_drop_that_a_full_disk_has_held_up_goes_on(open_engine):
    def refuse_space(call, *_):
        if call == "reserve":
            raise OSError(errno.ENOSPC, "No space left on device")

    disk = FaultyDisk()
    engine = open_engine(options=SMALL, disk=disk)
    put(engine, b"a")
    disk.fault = refuse_space
    engine.drop(b"a", b"b")
    disk.fault = None
    assert engine.dropping(b"", b"")
    engine.run_steps()
    assert not engine.dropping(b"", b"") and rest(engine) == []


def test_tables_of_the_range_alone_are_not_read(open_engine):
    engine = open_engine(options=SMALL)
    fill(engine)
    engine.run_steps()
    inside = [table for table in engine.version.tables()
              if table.properties.least_key >= b"0100" and table.properties.greatest_key < b"0300"]
    assert len(inside) > 1
    for table in inside:                         # whoever read one would notice
        with open(f"{engine.path}/{table.number:06d}.sst", "r+b") as file:
            file.write(bytes(64))
    engine.drop(b"0100", b"0300")
    engine.run_steps()
    assert not engine.dropping(b"", b"")
    engine.verify()


@pytest.mark.parametrize("seed", range(12))
def test_a_crash_at_any_step_ends_in_one_of_the_two(open_engine, tmp_path, seed):
    """Once synced, the drop goes on after the power is back, and what came after its end stays."""
    draw, disk = random.Random(seed), FaultyDisk()
    engine = open_engine(options=SMALL, disk=disk)
    fill(engine)
    engine.drop(b"0100", b"0300")
    engine.sync()
    for _ in range(draw.randrange(12)):
        step = engine.take_step()
        if step is not None:
            step.run()
            engine.finish(step)
            step.cleanup()
    over = not engine.dropping(b"", b"")
    if over:
        put(engine, b"0200", b"older", hlc=1)
        engine.sync()
    disk.crash_copy(engine.path, f"{tmp_path}/after", draw)
    again = open_engine(tmp_path / "after", options=SMALL)
    left = [b"%04d" % number for number in (*range(100), *range(300, 400))]
    assert content(again) == sorted([*left, b"0200"] if over else left)
    again.run_steps()
    assert not again.dropping(b"", b"")
    assert again.greatest_hlc < 1 << 20


def test_a_killed_process_drops_on(open_engine, tmp_path):
    engine = open_engine(options=SMALL)
    fill(engine)
    engine.drop(b"0100", b"0300")
    shutil.copytree(engine.path, tmp_path / "killed")
    again = open_engine(tmp_path / "killed", options=SMALL)
    assert again.dropping(b"0100", b"0300") and len(content(again)) == 200
    before = sum(entry.stat().st_size for entry in os.scandir(again.path) if entry.name.endswith(".sst"))
    again.run_steps()
    after = sum(entry.stat().st_size for entry in os.scandir(again.path) if entry.name.endswith(".sst"))
    assert not again.dropping(b"", b"") and after < before * 2 / 3
