"""A folder opens that an earlier release wrote to while another thread sealed its memtable."""

import os

import pytest

from engine.entries.record import Record
from engine.errors import DamagedFile
from engine.files.disk import Disk
from engine.log.reader import LogReader
from engine.log.renumbering import renumbered
from engine.rescue.check import check_directory
from engine.workplace import Workplace


@pytest.fixture
def folder(open_engine, tmp_path, monkeypatch):
    engine, make_log = open_engine(tmp_path / "data"), Workplace.make_log

    def write_and_make_log(*arguments):
        engine.put_record(Record(b"during", b"2", 1, 0))
        return make_log(*arguments)

    engine.put(b"before", b"1")
    with monkeypatch.context() as patch:
        patch.setattr(Workplace, "make_log", write_and_make_log)
        engine.flush()
    engine.put(b"after", b"3")
    engine.close()
    return tmp_path / "data"


def reader_of(folder):
    [segment] = folder.glob("*.log")
    return LogReader(Disk().open(str(segment)))


def test_all_writes_are_found_at_each_start(open_engine, folder):
    assert [frame.sequence for frame in reader_of(folder)] == [2, 4]
    check_directory(str(folder))
    wanted = {b"before": b"1", b"during": b"2", b"after": b"3"}
    for key in (b"first start", b"second start"):
        with open_engine(folder) as engine:
            assert {record.key: record.value for record in engine.scan()} == wanted
            assert "no write is missing" in engine.reports[0]
            engine.put(key, b"4")
            wanted[key] = b"4"


def test_the_number_stays_wrong_without_a_second_frame(open_engine, folder):
    reader = reader_of(folder)
    os.truncate(reader.path, [frame.offset for frame in reader][1])
    with pytest.raises(DamagedFile, match="sequence 2 instead of 3"):
        open_engine(folder)


def test_the_number_stays_if_the_second_frame_does_not_confirm_it(folder):
    assert [frame.sequence for frame in renumbered(reader_of(folder), 3, [])] == [2, 4]
