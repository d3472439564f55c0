"""Segments that were emptied, cut, removed or exchanged after they had been on the disk: the manifest knows
better than to take them for the remains of a power failure, and so does `check`; `--salvage` goes on."""

import os
import shutil

import pytest

from engine import Engine
from engine.errors import DamagedFile
from engine.files.disk import Disk
from engine.log.reader import LogReader
from engine.rescue.check import DamagedDirectory, check_directory
from engine.rescue.salvage import salvage_directory

COUNT = 60


def fill(engine, first, count=COUNT):
    for i in range(first, first + count):
        engine.put(b"%04d" % i, b"value %d " % i * 5, sync=True)


@pytest.fixture
def killed(open_engine, tmp_path):
    """Three segments with records, as kill -9 leaves them."""
    engine = open_engine(tmp_path / "source")
    fill(engine, 0)
    engine.close()
    engine = open_engine(tmp_path / "source")
    fill(engine, COUNT)
    assert engine.seal()
    fill(engine, 2 * COUNT)
    target = tmp_path / "data"
    shutil.copytree(tmp_path / "source", target)
    assert len(segments(target)) == 3
    return target


def segments(folder):
    return sorted(path for path in folder.glob("*.log") if path.stat().st_size > 100)


def cut_at_a_frame(path, frames):
    """Leaves so many whole frames."""
    places = [frame.offset for frame in LogReader(Disk().open(str(path)))]
    os.truncate(path, places[frames])


def empty(path):
    os.truncate(path, 0)


def cut_in_half(path):
    cut_at_a_frame(path, COUNT // 2)


def cut_to_the_header(path):
    cut_at_a_frame(path, 0)


def must_be_noticed(folder, small, paths):
    before = {path.name: path.read_bytes() for path in folder.iterdir()}
    with pytest.raises(DamagedFile) as caught:
        Engine.open(folder, small)
    assert any(str(path) in str(caught.value) for path in paths)
    with pytest.raises(DamagedDirectory) as told:
        check_directory(str(folder))
    assert str(caught.value) in told.value.damages
    assert {path.name: path.read_bytes() for path in folder.iterdir()} == before


@pytest.mark.slow
@pytest.mark.parametrize("harm", [empty, os.unlink, cut_in_half, cut_to_the_header])
@pytest.mark.parametrize("which", [0, 1, 2])
def test_a_part_that_is_gone(killed, small, which, harm):
    path = segments(killed)[which]
    if which == 2 and harm in (cut_in_half, cut_to_the_header):
        pytest.skip("what nobody has noted since the last fsync of a new segment cannot be known")
    harm(path)
    must_be_noticed(killed, small, [path, *killed.glob("*.log")])
    result = salvage_directory(str(killed), str(killed.parent / "salvaged"), small)
    assert result.lost
    with Engine.open(killed.parent / "salvaged", small) as engine:
        found = {int(record.key) for record in engine.scan()}
    kept = set(range(3 * COUNT)) - set(range(which * COUNT, (which + 1) * COUNT))
    assert kept <= found


def test_the_end_of_the_log_after_a_clean_stop(open_engine, tmp_path, small):
    engine = open_engine()
    fill(engine, 0)
    engine.close()
    (path,) = segments(tmp_path / "data")
    cut_in_half(path)
    must_be_noticed(tmp_path / "data", small, [path])


def test_segments_that_have_changed_places(killed, small):
    one, other, _ = segments(killed)
    os.rename(one, killed / "aside")
    os.rename(other, one)
    os.rename(killed / "aside", other)
    must_be_noticed(killed, small, [one])
    result = salvage_directory(str(killed), str(killed.parent / "salvaged"), small)
    assert result.recovered == 3 * COUNT
