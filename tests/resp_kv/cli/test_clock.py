"""`resp-kv clock` on directories that nodes have written while their clocks were wrong."""

import pytest

from resp_kv.cli import clock
from resp_kv.cli.failure import Failure
from tests.resp_kv.rig import START_MS, Rig

HOUR_MS = 3_600_000


@pytest.fixture
def directory(tmp_path):
    rig = Rig(tmp_path)
    rig.run("MSET", "old", "1", "untouched", "1")
    rig.run("SET", "a", "1")
    rig.advance(HOUR_MS)
    rig.run("SET", "a", "2")
    rig.run("INCR", "counter")
    rig.run("KV.SET", "versions", "x")
    rig.run("SET", "gone", "1")
    rig.run("DEL", "gone")
    rig.run("EXPIRE", "old", "100000")
    rig.engine.close()
    return tmp_path


def test_what_lies_in_the_future_is_shown(directory, capsys):
    clock.show(directory, START_MS + 1000)
    said = capsys.readouterr().out
    assert "5 entries are from the future" in said and "2023-11-14 23:13:20 UTC" in said
    clock.show(directory, START_MS + 2 * HOUR_MS)
    assert "nothing is from the future" in capsys.readouterr().out


def test_it_is_healed_and_all_is_as_it_was(directory, capsys):
    now_ms = START_MS + 1000
    clock.heal(directory, "now", now_ms)
    assert "5 entries came back" in capsys.readouterr().out
    clock.show(directory, now_ms + 2000)
    assert "nothing is from the future" in capsys.readouterr().out
    rig = Rig(directory)
    assert rig.clock.last >> 16 < now_ms + 1000
    assert [rig.run("GET", key) for key in ("old", "a", "counter", "versions", "gone")] == [
        b"1", b"2", b"1", b"x", None]
    assert rig.run("TTL", "old") == 100_000 + HOUR_MS // 1000
    rig.advance(3000)
    assert rig.run("SET", "a", "3") == b"OK" and rig.run("GET", "a") == b"3"
    rig.engine.close()


def test_one_moment_for_all_nodes(directory, capsys):
    (directory / "cluster.json").write_text("{}")
    clock.heal(directory, str(START_MS + 500), START_MS + 1000)
    assert f"resp-kv clock DIRECTORY --heal {START_MS + 500}" in capsys.readouterr().out


@pytest.mark.parametrize("moment, sentence", [
    ("yesterday", "not a past time"), (str(START_MS + 2000), "not a past time"),
    (str(START_MS - 1000), "by a clock that was right: stop all nodes")])
def test_a_moment_that_would_do_harm_is_refused(directory, moment, sentence):
    with pytest.raises(Failure, match=sentence):
        clock.heal(directory, moment, START_MS + 1000)


def test_a_directory_in_use_is_left_alone(directory):
    rig = Rig(directory)
    with pytest.raises(Failure, match="open in another process"):
        clock.heal(directory, "now", START_MS + 1000)
    rig.engine.close()
