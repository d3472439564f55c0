"""Each invariant of the engine fires when a bug breaks it, before anything is lost. Damage stays damage."""

import os
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from google_crc32c import value as crc32c

from engine import Options, Record
from engine.errors import BrokenInvariant, DamagedFile
from engine.files.disk_faulty import FaultyDisk
from engine.files.version import Version
from engine.steps import flush, picker, schedule, spill
from engine.steps.invariants import check_stored_keys
from engine.steps.picker import Choice
from engine.tables import writer
from tests.engine.conftest import SMALL
from tests.engine.ingesting import incoming, ingest

OPTIONS = replace(SMALL, compression_level=0, level0_tables_trigger=4, level0_tables_slowdown=5)
RELEASED = sorted(Path(__file__).parents[1].glob("e2e/released/*/*.tar.xz"))
COMMITTED = dict.fromkeys([b"a", b"c", b"e", b"g", b"b", b"f", b"d", b"logged"], b"value")


@pytest.fixture
def disk():
    return FaultyDisk()


@pytest.fixture
def engine(open_engine, disk):
    """Level 1 has the tables a-c and e-g, and level 0 has d and b-f. One more key is only in the log."""
    engine = open_engine(options=OPTIONS, disk=disk)
    for keys in (b"a", b"c"), (b"e", b"g"):
        ingest(engine, dict.fromkeys(keys, b"value"), hlc=1)
    for keys in (b"b", b"f"), (b"d",):
        for key in keys:
            engine.put(key, b"value")
        engine.flush()
    engine.put(b"logged", b"value")
    return engine


def compaction(engine, patch, target, tables):
    """Return the step for a choice of the test."""
    patch.setattr(picker, "choose", lambda *_: Choice(0, target, tuple(tables), "test"))
    engine.schedule.reconsider()
    return engine.take_step()


def flush_step(engine):
    engine.seal()
    return engine.take_step()


def run(engine, step):
    step.run()
    error = engine.finish(step)
    step.cleanup()
    if error is not None:
        raise error


def add_backwards(table_writer, *_):
    table_writer.append(b"z")
    table_writer.append(b"y")


def write_while_the_log_is_exchanged(engine, disk, patch):
    """The record stays behind in the old segment, and the next frame would take its number."""
    def write(operation, path, count):
        disk.fault = None
        engine.put_record(Record(b"uncommitted", b"", 1, 1))

    disk.fault = write
    engine.seal()
    engine.put(b"next", b"")


def flush_behind_a_gap(engine, disk, patch):
    engine.schedule.flushed_sequence += 1
    engine.flush()


def flush_backwards(engine, disk, patch):
    step = flush_step(engine)
    step.sequence = 1
    run(engine, step)


def apply_a_range_delete_before_its_flush(engine, disk, patch):
    engine.delete_range(b"a", b"h", 1 << 60, 1)
    step = compaction(engine, patch, 1, engine.version.tables())
    step.range_deletes = engine.view.range_deletes
    run(engine, step)


def flush_unsorted_keys(engine, disk, patch):
    patch.setattr(flush, "add_all", add_backwards)
    engine.flush()


def merge_a_level_backwards(engine, disk, patch):
    step = compaction(engine, patch, 1, engine.version.tables())
    step.version = Version([level[::-1] for level in step.version.levels])
    run(engine, step)


def leave_out_the_tables_below(engine, disk, patch):
    run(engine, compaction(engine, patch, 1, engine.version.levels[0]))


def move_two_tables_to_one_place(engine, disk, patch):
    """Each step alone would be right."""
    patch.setattr(Choice, "is_move", True)
    for step in [compaction(engine, patch, 2, [table]) for table in engine.version.levels[0]]:
        run(engine, step)


def ingest_over_other_tables(engine, disk, patch):
    patch.setattr(schedule, "place", lambda table, *_: Choice(1, 1, (table,), "test"))
    engine.ingest([incoming(engine, {b"c": b"other", b"d": b"other"}, hlc=1 << 60)])


BUGS = {
    write_while_the_log_is_exchanged: "a frame of 0 records would hold the writes from 5 to 5",
    flush_behind_a_gap: "flush: it has the writes after 4 up to 4, but the tables end with write 3",
    flush_backwards: "flush: it has the writes after 3 up to 1",
    apply_a_range_delete_before_its_flush: "compaction: it applies the range delete of write 5",
    flush_unsorted_keys: "flush: key b'y' does not follow",
    merge_a_level_backwards: "compaction: key b'a' does not follow",
    leave_out_the_tables_below: r"compaction: tables \d+ and \d+ would overlap in level 1",
    move_two_tables_to_one_place: "would overlap in level 2",
    ingest_over_other_tables: "ingestion: .* would overlap in level 1",
}


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.__name__)
def test_a_bug_halts_the_engine_and_loses_nothing(engine, disk, open_engine, broken_invariants, bug):
    files = set(os.listdir(engine.path))
    with pytest.MonkeyPatch.context() as patch, pytest.raises(BrokenInvariant, match=BUGS[bug]) as caught:
        bug(engine, disk, patch)
    broken_invariants.clear()
    assert engine.poison is caught.value and engine.synced_position == engine.written_position
    for refused in lambda: engine.put(b"later", b""), engine.flush:
        with pytest.raises(BrokenInvariant):
            refused()
    assert files <= set(os.listdir(engine.path)) and engine.get(b"logged").value == b"value"
    engine.close()
    engine = open_engine(options=OPTIONS)
    engine.flush()
    engine.verify()
    assert {record.key: record.value for record in engine.scan()} == COMMITTED


def test_a_bug_during_recovery_keeps_the_log(engine, open_engine, broken_invariants):
    for key in b"large", b"later":
        engine.put(key, bytes(100_000))
    engine.close()
    with pytest.MonkeyPatch.context() as patch, pytest.raises(BrokenInvariant, match="recovery: key"):
        patch.setattr(spill, "SLACK_BYTES", 0)
        patch.setattr(spill, "add_all", add_backwards)
        open_engine(options=replace(OPTIONS, memtable_bytes=64 << 10))
    broken_invariants.clear()
    assert open_engine(options=OPTIONS).get(b"logged").value == b"value"


def with_unsorted_keys(engine, patch):
    """Its checksums are right."""
    pieces = []
    table_writer = writer.streaming_writer(pieces.append, OPTIONS)
    for key in b"h first", b"i second", b"j third":
        table_writer.append(key, hlc=1)
    table_writer.finish()
    content = b"".join(pieces)
    end = next(at for at in range(9, len(content)) if crc32c(content[:at]).to_bytes(4, "little") in content)
    block = content[:end].replace(b"i second", b"k second")
    file = engine.receive_table()
    file.write(block + crc32c(block).to_bytes(4, "little") + content[end + 4:])
    return file.open()


def with_a_wrong_range(engine, patch):
    encode = writer.encode_properties
    with patch.context() as lying:
        lying.setattr(writer, "encode_properties", lambda stated: encode(replace(stated, least_key=b"h")))
        return incoming(engine, {b"f": b"", b"h": b""}, hlc=1)


@pytest.mark.parametrize("damaged", [with_unsorted_keys, with_a_wrong_range])
def test_disorder_in_a_stored_table_is_damage(engine, monkeypatch, damaged):
    tables = [damaged(engine, monkeypatch), incoming(engine, {b"h": b""}, hlc=2)]
    engine.ingest(tables)
    engine.sync()
    engine.run_steps()
    files = set(os.listdir(engine.path))
    with pytest.raises(DamagedFile) as caught:
        run(engine, compaction(engine, monkeypatch, 1, tables))
    assert caught.value.path == tables[0].path and set(os.listdir(engine.path)) == files
    engine.put(b"later", b"")
    engine.flush()


@pytest.mark.long
def test_the_folders_of_all_releases_keep_the_invariants(open_engine, tmp_path, monkeypatch):
    for number, archive in enumerate(RELEASED):
        shutil.unpack_archive(archive, tmp_path / str(number))
    folders = [current.parent for current in tmp_path.rglob("CURRENT")]
    assert len(folders) > len(RELEASED) > 0
    for folder in folders:
        with open_engine(folder, Options()) as engine, monkeypatch.context() as patch:
            engine.put(b"later", b"")
            engine.flush()
            for table in engine.version.tables():
                check_stored_keys(table, OPTIONS)
            run(engine, compaction(engine, patch, 1, engine.version.tables()))
