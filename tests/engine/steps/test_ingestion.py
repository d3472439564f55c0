"""Tables that were written elsewhere become part of the tree. test_crash_points.py has the power failures."""

import errno
import os
import shutil
from types import SimpleNamespace

import pytest

from engine import Engine
from engine.entries.record import PUT, Record
from engine.errors import EngineError, WriteRefused
from engine.files.disk_faulty import FaultyDisk
from engine.rescue.roll_forward import roll_forward
from resp_kv.shell.shipping.tables import EngineTables
from resp_kv.shell.storage.keeping_disk import KeepingDisk, segments_in
from tests.engine.ingesting import incoming, ingest

ENDLESS = 1 << 62


def pairs_of(numbers, value=b"theirs"):
    return {b"%05d" % number: value + os.urandom(40) for number in numbers}


def content(engine):
    return {record.key: record.value for record in engine.scan()}


def test_the_greater_dot_wins_wherever_it_is_and_whatever_was_cached(open_engine):
    engine = open_engine(now_ms=1)
    engine.put(b"cached", b"old")
    engine.flush()
    assert [engine.get(b"cached").value for _ in range(3)] == [b"old"] * 3
    between = engine.greatest_hlc + 1
    for _ in range(2):
        engine.put(b"newer", b"mine")
    ingest(engine, {b"cached": b"theirs", b"newer": b"theirs", b"new": b"theirs"}, between)
    expected = {b"cached": b"theirs", b"newer": b"mine", b"new": b"theirs"}
    assert {key: engine.get(key).value for key in expected} == content(engine) == expected
    engine.close()
    assert content(open_engine()) == expected


def test_later_writes_are_stamped_behind_what_was_ingested(open_engine):
    engine = open_engine()
    ingest(engine, {b"key": b"theirs"}, 1 << 40)
    engine.put(b"key", b"mine")
    assert engine.get(b"key").value == b"mine"


def test_tables_that_are_apart_fill_the_levels_and_leave_nothing_to_compact(open_engine):
    engine = open_engine()
    for first in range(0, 12_000, 400):
        ingest(engine, pairs_of(range(first, first + 400)), 5)
    stats = engine.stats()
    assert (stats["compactions"], stats["levels"][0][0], stats["entries"]) == (0, 0, 12_000)
    assert stats["ingested_bytes"] == stats["table_bytes"]
    engine.verify()


def test_tables_that_overlap_go_into_other_levels_and_at_last_into_level_0(open_engine, small):
    engine = open_engine()
    for hlc in range(1, small.level_count + 1):
        engine.ingest([incoming(engine, {b"a": b"%d" % hlc, b"z": b""}, hlc)])
    assert [len(level) for level in engine.version.levels] == [1] * small.level_count
    assert engine.get(b"a").value == b"%d" % small.level_count


def test_a_table_keeps_clear_of_a_compaction_under_way(open_engine, small):
    engine = open_engine(now_ms=1)
    for _ in range(small.level0_tables_trigger):
        for key in (b"00000", b"99999"):
            engine.put(key, b"mine")
        engine.flush()
    compaction = engine.take_step()
    ingestion = engine.ingest([incoming(engine, pairs_of(range(10, 20)), 5)])
    compaction.run()
    assert engine.finish(compaction) is None
    assert ingestion.placed[0][0] > compaction.choice.target and not list(engine.version.overlaps())


def test_it_is_durable_only_after_the_log_and_no_compaction_takes_it_before(open_engine, small):
    engine = open_engine(now_ms=1)
    engine.put(b"merged", b"for its sake")
    ingestion = engine.ingest([incoming(engine, pairs_of(range(100)), 5)])
    assert not engine.step_wanted() and not engine.manifest.state.tables
    engine.sync()
    step = engine.take_step()
    for _ in range(small.level0_tables_trigger):
        engine.put(b"00050", b"mine")
        engine.flush()
    assert engine.take_step() is None
    step.run()
    engine.finish(step)
    assert ingestion.is_durable and engine.run_steps()


def test_an_edit_that_fails_is_tried_again(open_engine):
    def refuse(operation, path, count):
        if operation == "write" and "MANIFEST" in path:
            raise OSError(errno.ENOSPC, "No space left on device", path)

    disk = FaultyDisk()
    engine, pairs = open_engine(disk=disk), pairs_of(range(100))
    ingestion = engine.ingest([incoming(engine, pairs, 5)])
    engine.sync()
    disk.fault = refuse
    with pytest.raises(OSError, match="No space"):
        engine.run_steps()
    assert not ingestion.is_durable and content(engine) == pairs
    disk.fault = None
    engine.run_steps()
    engine.close()
    assert content(open_engine()) == pairs


def test_a_table_that_was_not_ingested_is_swept_up(open_engine, tmp_path):
    engine = open_engine()
    incoming(engine, pairs_of(range(100)), 5)
    engine.close()
    assert content(open_engine()) == {} and not list((tmp_path / "data").glob("*.sst"))


def test_range_deletes_hide_what_is_older_and_a_drop_refuses_it(open_engine):
    engine = open_engine()
    engine.delete_range(b"a", b"c", 10, 0)
    ingest(engine, {b"b": b"hidden", b"d": b"shown"}, 5)
    assert content(engine) == {b"d": b"shown"}
    engine.drop(b"x", b"y")
    with pytest.raises(WriteRefused, match="dropped"):
        engine.ingest([incoming(engine, {b"x1": b""}, 5)])
    with pytest.raises(ValueError, match="not made here"):
        engine.ingest([incoming(engine, {b"k": b""}, 5, cleared_sequence=1000)])


@pytest.mark.parametrize(("kept_bytes", "until", "expected"), [
    (1 << 30, ENDLESS, {b"before", b"00000", b"after"}), (1 << 30, 1 << 30, {b"before"}),
    (200_000, ENDLESS, None)])
def test_a_checkpoint_is_rolled_forward_with_the_tables_that_came_since(tmp_path, small, kept_bytes, until,
                                                                        expected):
    disk = KeepingDisk(str(tmp_path / "data"), kept_bytes)
    with Engine.open(tmp_path / "data", small, 1, disk) as engine:
        engine.schedule.keep_ingested = disk.keep_ingested
        engine.checkpoint(tmp_path / "checkpoint")
        engine.put(b"before", b"")
        ingest(engine, {b"00000": os.urandom(300_000)}, 1 << 40)
        engine.put(b"after", b"")
        engine.flush()
        (tmp_path / "log").mkdir()
        disk.link_log(str(tmp_path / "log"), 0)
    shutil.rmtree(tmp_path / "data")
    if expected is None:
        with pytest.raises(EngineError, match="gap after write 1"):
            roll_forward(tmp_path / "checkpoint", segments_in(tmp_path / "log"), until, 2)
        return
    roll_forward(tmp_path / "checkpoint", segments_in(tmp_path / "log"), until, 2)
    with Engine.open(tmp_path / "checkpoint") as engine:
        assert set(content(engine)) == expected


def test_a_table_is_rolled_forward_after_a_write_that_the_replay_ignores(tmp_path, small):
    disk = KeepingDisk(str(tmp_path / "data"), 1 << 30)
    with Engine.open(tmp_path / "data", small, 1, disk) as engine:
        engine.schedule.keep_ingested = disk.keep_ingested
        engine.checkpoint(tmp_path / "checkpoint")
        for _ in range(2):
            engine.put_record(Record(b"twice", b"", 5, 0, 0, 0, PUT))
            engine.flush()
        sequence = EngineTables(SimpleNamespace(engine=engine), bool, bool).sequence()
        engine.ingest([incoming(engine, {b"theirs": b""}, 5, sequence)])
        engine.sync()
        engine.run_steps()
    roll_forward(tmp_path / "checkpoint", segments_in(disk.kept), ENDLESS, 2)
    with Engine.open(tmp_path / "checkpoint") as engine:
        assert set(content(engine)) == {b"twice", b"theirs"}


@pytest.mark.parametrize("kept_bytes", [0, 1 << 30])
def test_a_table_that_is_not_kept_becomes_durable_and_leaves_a_gap(tmp_path, small, kept_bytes):
    class OtherVolume(KeepingDisk):
        def link(self, source, target):
            raise OSError(errno.EXDEV, "Invalid cross-device link")

    disk = OtherVolume(str(tmp_path / "data"), kept_bytes)
    with Engine.open(tmp_path / "data", small, 1, disk) as engine:
        engine.schedule.keep_ingested = disk.keep_ingested
        ingest(engine, {b"theirs": b""}, 5)
    assert [path.stat().st_size for path in disk.kept.glob("*.ingested")] == [0]
