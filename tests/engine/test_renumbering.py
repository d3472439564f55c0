"""A folder opens that an earlier release wrote to while another thread sealed its memtable."""

import os
from struct import pack_into

import pytest
from google_crc32c import value as crc32c

from engine.errors import DamagedFile
from engine.files.disk import Disk
from engine.log.reader import LogReader
from engine.log.renumbering import renumbered
from engine.rescue.check import check_directory


@pytest.fixture
def folder(open_engine, tmp_path):
    """The first frame after the flush has the number of the last write before it."""
    engine = open_engine(tmp_path / "data")
    engine.put(b"before", b"1")
    engine.put(b"during", b"2")
    engine.flush()
    engine.put(b"after", b"3")
    engine.close()
    [segment] = (tmp_path / "data").glob("*.log")
    first, second = reader_of(tmp_path / "data")
    content = bytearray(segment.read_bytes())
    pack_into("<Q", content, first.offset + 8, first.sequence - 1)
    pack_into("<I", content, first.offset, crc32c(bytes(content[first.offset + 4:second.offset])))
    segment.write_bytes(content)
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
