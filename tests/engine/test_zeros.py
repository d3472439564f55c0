"""The log of an owner who syncs each commit: zeros ahead of the frames, and a prepared next segment."""

import errno
import os
import random
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from engine import Engine
from engine.errors import DamagedFile, DiskFull
from engine.files.disk import Disk
from engine.files.disk_faulty import FaultyDisk
from engine.log.reader import LogReader
from engine.log.writer import SMALL_SYNC_BYTES, SMALL_SYNCS_MIN, ZERO_BYTES
from engine.options import MIB, Options
from engine.rescue.check import check_directory
from engine.rescue.salvage import salvage_directory
from tests.engine.ingesting import incoming

OPTIONS = Options(memtable_bytes=16 * MIB, block_cache_bytes=MIB)
SHORT_LOG = replace(OPTIONS, log_bytes_max=64 << 10)
WARM_UP = SMALL_SYNCS_MIN + 1


@pytest.fixture
def disk():
    disk = FaultyDisk()
    disk.instant = True
    return disk


@pytest.fixture
def engine(open_engine, disk):
    engine = open_engine(options=OPTIONS, disk=disk)
    if not engine.log.file.overwrites_in_place:
        pytest.skip("this file system gets no zeros")
    engine.syncs_each_commit = True
    return engine


def write(engine, count, size=100, sync=True):
    for _ in range(count):
        engine.put(b"%06d" % engine.stats()["sequence"], b"v" * size, sync=sync)


def zero_bytes(engine):
    return engine.log.file.size - engine.log.written


def count_of(folder):
    with Engine.open(folder, OPTIONS) as engine:
        numbers = [int(record.key) for record in engine.scan()]
    assert numbers == list(range(len(numbers)))
    return len(numbers)


def killed(engine, tmp_path):
    """Return a copy of its folder, and the path of the segment in use there."""
    folder = shutil.copytree(engine.path, tmp_path / "killed")
    return folder, folder / os.path.basename(engine.log.file.path)


def test_few_syncs_change_the_length(engine):
    write(engine, WARM_UP)
    lengths = set()
    for _ in range(1000):
        write(engine, 1, 1000)
        lengths.add(engine.log.file.size)
        assert zero_bytes(engine) <= ZERO_BYTES
    assert len(lengths) <= engine.log.written // ZERO_BYTES + 2


@pytest.mark.parametrize(("syncs_each_commit", "count", "size", "sync"), [
    (False, 100, 100, True), (True, 100, 100, False), (True, 50, SMALL_SYNC_BYTES, True),
    (True, SMALL_SYNCS_MIN - 1, 100, True)])
def test_no_zeros_where_they_do_not_pay(engine, syncs_each_commit, count, size, sync):
    engine.syncs_each_commit = syncs_each_commit
    for _ in range(count):
        write(engine, 1, size, sync)
        assert zero_bytes(engine) == 0


def test_zeros_end_when_the_syncs_get_large(engine):
    write(engine, 100)
    write(engine, 10, SMALL_SYNC_BYTES)
    assert zero_bytes(engine) == 0


def test_zeros_move_on_to_the_next_segment(engine):
    write(engine, WARM_UP)
    old = engine.log
    assert zero_bytes(engine) and engine.seal()
    write(engine, 1)
    assert old.file.size == old.written and zero_bytes(engine)
    last = engine.log
    engine.close()
    assert os.path.getsize(last.file.path) == last.written


def test_zeros_take_only_allocated_space(open_engine, disk):
    engine = open_engine(options=replace(OPTIONS, log_reserve_bytes=0), disk=disk)
    engine.syncs_each_commit, disk.journal = True, []
    write(engine, 100)
    assert engine.log.file.size <= 32 + sum([count for name, _, count in disk.journal if name == "reserve"])


def test_a_write_does_not_fail_with_its_zeros(engine, disk):
    def fault(operation, path, count):
        if operation == "write" and count > ZERO_BYTES // 2:
            refused.append(count)
            raise OSError(errno.ENOSPC, "No space left on device")

    refused, disk.fault = [], fault
    write(engine, 2 * WARM_UP)
    engine.close()
    assert refused and count_of(engine.path) == 2 * WARM_UP


def test_half_a_frame_does_not_stay_among_the_zeros(engine, disk, tmp_path):
    def fault(operation, path, count):
        if operation == "write":
            if allowed:
                return allowed.pop()
            raise OSError(errno.ENOSPC, "No space left on device")

    write(engine, WARM_UP)
    allowed, disk.fault = [700], fault
    with pytest.raises(DiskFull):
        write(engine, 1, 1000)
    assert zero_bytes(engine) == 0
    disk.fault = None
    write(engine, 1)
    assert zero_bytes(engine) and count_of(killed(engine, tmp_path)[0]) == WARM_UP + 2


def test_zeros_are_a_clean_end_that_a_start_cuts_off(engine, tmp_path):
    write(engine, 50)
    folder, segment = killed(engine, tmp_path)
    assert "50 frames, 50 records: whole" in check_directory(str(folder))
    result = salvage_directory(str(folder), str(tmp_path / "salvaged"), OPTIONS)
    assert (result.recovered, result.lost) == (50, [])
    with Engine.open(folder, OPTIONS) as again:
        assert not again.reports and segment.stat().st_size == engine.log.written
    assert count_of(folder) == 50


def test_unsynced_sectors_may_be_lost_in_any_order(engine, disk, tmp_path):
    write(engine, 50)
    for size in (10, 700, 30, 5000, 480, 1, 1100, 90):
        write(engine, 1, size, sync=False)
    counts, problems = set(), set()
    for seed in range(60):
        disk.crash_copy(engine.path, f"{tmp_path}/after", random.Random(seed))
        reader = LogReader(Disk().open(f"{tmp_path}/after/{os.path.basename(engine.log.file.path)}"))
        assert len(list(reader)) >= 50
        problems.add(reader.problem)
        counts.add(count_of(f"{tmp_path}/after"))
        shutil.rmtree(f"{tmp_path}/after")
    assert {50, 58} < counts and "zeros where a frame should be, and more behind them" in problems


@pytest.mark.parametrize("harm", [bytes(512), b"\xff"])
def test_damage_before_the_last_sync_is_noticed(engine, tmp_path, harm):
    write(engine, 50)
    folder, segment = killed(engine, tmp_path)
    with segment.open("r+b") as file:
        os.pwrite(file.fileno(), harm, 4096)
    with pytest.raises(DamagedFile, match="had been synced"):
        Engine.open(folder, OPTIONS)


def test_zeros_do_not_pass_for_a_part_that_the_manifest_knows(engine, tmp_path):
    write(engine, 50)
    engine.manifest.note_synced(engine.synced_position)
    folder, segment = killed(engine, tmp_path)
    end = [frame.offset for frame in LogReader(Disk().open(str(segment)))][40]
    segment.write_bytes(segment.read_bytes()[:end] + bytes(ZERO_BYTES))
    with pytest.raises(DamagedFile, match="a synced part is missing"):
        Engine.open(folder, OPTIONS)
    assert salvage_directory(str(folder), str(tmp_path / "salvaged"), OPTIONS).lost


@pytest.fixture
def nearly_full(open_engine, disk):
    """An engine, and its jobs: only that which prepares the next segment is left."""
    engine, jobs = open_engine(options=SHORT_LOG, disk=disk), []
    write(engine, 1)
    engine.syncs_each_commit, engine.workplace.run_soon = True, jobs.append
    while not jobs:
        write(engine, 1, 1000)
    assert engine.view.sealed is None
    return engine, jobs


def switch(engine):
    while engine.view.sealed is None:
        write(engine, 1, 1000)


def test_a_switch_waits_for_neither_folder_nor_manifest(nearly_full, disk):
    engine, jobs = nearly_full
    jobs.pop()()
    disk.journal = []
    switch(engine)
    assert {Path(path).suffix for _, path, _ in disk.journal} == {".log"}
    assert "create" not in [operation for operation, _, _ in disk.journal]
    assert engine.manifest.state.synced < engine.log.start_position
    jobs.pop()()
    assert engine.manifest.state.synced == engine.synced_position and not jobs


@pytest.mark.parametrize("cause", ["late", "ingestion"])
def test_a_prepared_segment_may_stay_unused(nearly_full, tmp_path, cause):
    engine, jobs = nearly_full
    unused = engine.workplace.next_segment
    if cause == "ingestion":
        jobs.pop()()
        engine.ingest([incoming(engine, {b"000000": b"ingested"}, engine.greatest_hlc + 1)])
    switch(engine)
    for job in jobs:
        job()
    assert engine.log.number > unused.number and unused.file.size == 0
    assert count_of(killed(engine, tmp_path)[0]) == engine.stats()["sequence"]
    engine.run_steps()
    assert not os.path.exists(unused.file.path)
