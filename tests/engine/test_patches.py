"""A small change of a long value is logged as a patch, and every reader of the log gets the whole value."""

import os
import random
import shutil
from dataclasses import replace

import google_crc32c
import pytest

from engine import Engine, Options
from engine.errors import DamagedFile, EngineError
from engine.files.disk import Disk
from engine.log.decoder import Decoder
from engine.log.patch import apply_patch, make_patch
from engine.log.reader import LogReader
from engine.rescue.check import check_directory, dump_file
from engine.rescue.roll_forward import roll_forward
from engine.rescue.salvage import salvage_directory
from resp_kv.shell.storage.keeping_disk import KeepingDisk, segments_in
from tests.engine.patching import changed
from tests.engine.test_log import frames_of, log_of

OPTIONS = Options(memtable_bytes=64 << 20, log_reserve_bytes=0)
TEXT = random.Random(0).randbytes(50_000)
CHANGES = {
    "none": TEXT,
    "appended": TEXT + b"line",
    "prepended": b"line" + TEXT,
    "overwritten": TEXT[:777] + b"x" + TEXT[778:30_000] + b"y" + TEXT[30_001:],
    "inserted": TEXT[:20_000] + b"line" + TEXT[20_000:],
    "rotated": TEXT[:30] + TEXT[330:] + bytes(300),
    "wrapped": b"header" + TEXT + b"trailer",
    "cut": TEXT[:40_000],
}


def content(engine):
    return {record.key: record.value for record in engine.scan()}


def killed(engine, target):
    return shutil.copytree(engine.path, target)


def format_of(path):
    with open(path, "rb") as file:
        return int.from_bytes(file.read(12)[8:], "little")


@pytest.fixture
def engine(open_engine):
    return open_engine(options=OPTIONS)


@pytest.mark.parametrize("name", CHANGES)
def test_a_change_costs_what_it_changes(engine, open_engine, tmp_path, name):
    engine.put(b"key", TEXT)
    before = engine.written_position
    engine.put(b"key", CHANGES[name])
    assert engine.written_position - before < 500
    assert engine.get(b"key").value == CHANGES[name]
    assert content(open_engine(killed(engine, tmp_path / "copy"), OPTIONS)) == {b"key": CHANGES[name]}


def test_any_patch_gives_its_value_and_fits_no_other_base():
    draw, patched = random.Random(1), 0
    for _ in range(3000):
        base = draw.choice([draw.randbytes(draw.randrange(3000)), b"ab" * draw.randrange(1500)])
        value = changed(base, draw)
        if (patch := make_patch(base, value)) is not None:
            patched += 1
            assert apply_patch(base, patch) == value and len(patch) < len(value)
            with pytest.raises(ValueError):
                apply_patch(bytes(byte ^ 1 for byte in base), patch)
    assert patched > 2000
    assert make_patch(TEXT, draw.randbytes(len(TEXT))) is None


def test_a_damaged_patch_gives_the_value_or_an_error():
    draw, value = random.Random(2), CHANGES["overwritten"]
    patch = make_patch(TEXT, value)
    for _ in range(3000):
        at = draw.randrange(len(patch))
        try:
            assert apply_patch(TEXT, patch[:at] + draw.randbytes(draw.randrange(3)) + patch[at + 1:]) == value
        except ValueError:
            continue


def test_the_first_write_of_each_segment_is_whole(engine, open_engine):
    def cost(engine, value):
        before = engine.written_position
        engine.put(b"key", value)
        return engine.written_position - before

    engine.put(b"key", TEXT)
    engine.seal()
    assert cost(engine, TEXT + b"1") > len(TEXT) > 100 > cost(engine, TEXT + b"2")
    engine.close()
    engine = open_engine(options=OPTIONS)
    assert cost(engine, TEXT + b"3") > len(TEXT) > 100 > cost(engine, TEXT + b"4")


def test_a_snapshot_keeps_its_value(engine):
    engine.put(b"key", TEXT)
    with engine.snapshot() as snapshot:
        for name in ("overwritten", "none", "cut"):
            engine.put(b"key", CHANGES[name])
            assert (snapshot.get(b"key").value, engine.get(b"key").value) == (TEXT, CHANGES[name])


@pytest.mark.parametrize("last", [None, b"short", TEXT[::-1]], ids=["deleted", "short", "unrelated"])
def test_a_whole_record_replaces_the_patches_before_it(engine, open_engine, tmp_path, last):
    for value in (TEXT, TEXT + b"1", TEXT + b"12"):
        engine.put(b"key", value)
    engine.delete(b"key") if last is None else engine.put(b"key", last)
    assert content(open_engine(killed(engine, tmp_path / "copy"), OPTIONS)).get(b"key") == last


def test_only_a_segment_with_patches_has_the_new_format(engine):
    engine.put(b"key", TEXT)
    engine.put(b"other", TEXT[::-1])
    assert format_of(log_of(engine.path)) == 1 and os.path.getsize(log_of(engine.path)) > 2 * len(TEXT)
    engine.put(b"key", TEXT + b"2")
    assert format_of(log_of(engine.path)) == 2
    engine.flush()
    assert [format_of(entry.path) for entry in os.scandir(engine.path) if entry.name.endswith(".log")] == [1]


def test_patches_that_move_their_bytes_count_towards_the_length_of_the_log(open_engine):
    engine = open_engine(options=replace(OPTIONS, log_bytes_max=20 * len(TEXT)))
    for count in range(200):
        engine.put(b"key", TEXT + bytes(count))
    assert engine.stats()["sealed_bytes"] == 0
    for count in range(100):
        engine.put(b"key", bytes(count) + TEXT)
    assert engine.stats()["sealed_bytes"] > 0


def write_history(engine, keys=6, size=3000, count=150):
    """Return the content after each write."""
    draw = random.Random(3)
    states = [{}]
    for _ in range(count):
        key = b"key%d" % draw.randrange(keys)
        value = changed(states[-1][key], draw) if key in states[-1] else draw.randbytes(size)
        engine.put(key, value)
        states.append(states[-1] | {key: value})
    return states


def test_a_start_with_less_memory_rebuilds_all_values(engine, open_engine, tmp_path):
    expected = write_history(engine, keys=24, size=1 << 20, count=100)[-1]
    small = replace(OPTIONS, memtable_bytes=1 << 20)
    reopened = open_engine(killed(engine, tmp_path / "copy"), small)
    assert content(reopened) == expected and reopened.version.levels[0]


@pytest.mark.parametrize("folder", ["", "missing"])
def test_a_decoder_keeps_to_its_budget_unless_the_disk_refuses(engine, tmp_path, folder):
    states = write_history(engine)
    file = Disk().open(log_of(engine.path))
    decoder = Decoder(file.read, 5000, str(tmp_path / folder))
    records = [record for frame in LogReader(file) for record in decoder.records(frame)]
    assert [record[2] for record in records] == [
        state[record[0]] for record, state in zip(records, states[1:], strict=True)]
    decoder.close()


@pytest.mark.parametrize("hlc", [1, 40, 77, 150])
def test_a_restore_ends_at_any_patch(tmp_path, hlc):
    disk = KeepingDisk(tmp_path / "data", 1 << 30)
    with Engine.open(tmp_path / "data", replace(OPTIONS, log_bytes_max=22_000), disk=disk) as engine:
        engine.checkpoint(tmp_path / "copy")
        states = write_history(engine)
        disk.link_log(tmp_path, 0)
    roll_forward(tmp_path / "copy", segments_in(tmp_path), hlc, len(states) - 1)
    with Engine.open(tmp_path / "copy") as copy:
        assert content(copy) == states[hlc]


def with_other_base(path):
    """Change a byte of the first frame's value, and give the frame a checksum that fits."""
    first = frames_of(path)[0]
    with open(path, "r+b") as file:
        text = bytearray(file.read())
        end = first.offset + 24 + len(first.records)
        text[end - 100] ^= 1
        checksum = google_crc32c.value(bytes(text[first.offset + 4:end]))
        text[first.offset:first.offset + 4] = checksum.to_bytes(4, "little")
        file.seek(0)
        file.write(text)


def test_a_wrong_base_stops_the_start_and_is_named_by_check_and_dump(engine, tmp_path):
    engine.put(b"key", TEXT)
    engine.put(b"key", TEXT + b"tail")
    copy = killed(engine, tmp_path / "copy")
    check_directory(str(copy))
    assert sum("put" in line.lower() for line in dump_file(log_of(copy))) == 2
    with_other_base(log_of(copy))
    with pytest.raises(DamagedFile, match="wrong checksum of a patched value"):
        Engine.open(copy, OPTIONS)
    with pytest.raises(EngineError, match="patched value"):
        check_directory(str(copy))
    with pytest.raises(DamagedFile, match="patched value"):
        list(dump_file(log_of(copy)))


def test_salvage_names_the_key_whose_patch_is_lost(engine, tmp_path):
    for tail in (b"", b"1", b"12", b"123"):
        engine.put(b"hit", TEXT + tail)
        engine.put(b"spared", TEXT + tail)
    copy = killed(engine, tmp_path / "copy")
    with open(log_of(copy), "r+b") as file:
        file.seek(frames_of(log_of(copy))[2].offset + 30)
        file.write(b"damage")
    result = salvage_directory(str(copy), str(tmp_path / "target"))
    assert [loss.records for loss in result.lost] == [1, None] and "hit" in result.lost[1].reason
    with Engine.open(tmp_path / "target") as salvaged:
        assert content(salvaged) == {b"hit": TEXT, b"spared": TEXT + b"123"}
