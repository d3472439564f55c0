"""Files of other programs whose names look like the engine's are neither read, changed nor deleted."""

import pytest

from engine.errors import DamagedFile
from engine.rescue.check import check_directory
from engine.rescue.salvage import salvage_directory

LINE = b"GET /index.html 200\n"


def write(engine, key):
    engine.put(key, b"value", sync=True)


@pytest.mark.parametrize(("name", "content"), [
    ("20261226.log", LINE), ("20261226.log", LINE * 100), ("20261226.log", b""), ("261226.log", LINE * 100),
    ("000004.log", LINE), ("0000001.log", LINE * 100), ("20261226", LINE), ("MANIFEST-20261226", LINE),
], ids=lambda value: value if isinstance(value, str) else len(value))
def test_it_survives_starts_and_flushes(open_engine, tmp_path, name, content):
    folder = tmp_path / "data"
    folder.mkdir()
    file = folder / name
    file.write_bytes(content)
    file.chmod(0o644)
    for start in range(3):
        engine = open_engine(folder)
        write(engine, b"flushed %d" % start)
        engine.flush()
        write(engine, b"logged %d" % start)
        assert not engine.reports
        engine.close()
    assert (file.read_bytes(), file.stat().st_mode & 0o777) == (content, 0o644)
    assert name not in check_directory(str(folder))
    salvaged = salvage_directory(str(folder), str(tmp_path / "salvaged"))
    assert (salvaged.recovered, salvaged.lost) == (6, [])


def test_a_segment_whose_header_is_overwritten_is_still_damage(open_engine, tmp_path):
    for key in (b"first", b"second"):
        engine = open_engine(tmp_path)
        write(engine, key)
        assert key == b"first" or engine.seal()
        write(engine, key)
        engine.close()
    with max(tmp_path.glob("*.log")).open("r+b") as segment:
        segment.write(LINE * 2)
    with pytest.raises(DamagedFile):
        open_engine(tmp_path)
