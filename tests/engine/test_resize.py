"""Budgets that change while the engine is open, or between two starts."""

import errno
from dataclasses import replace

import pytest

from engine import Engine, Options
from engine.errors import DamagedFile
from engine.steps import spill

MIB = 1 << 20
LARGE = Options(memtable_bytes=32 * MIB, block_cache_bytes=32 * MIB, block_bytes=512, log_reserve_bytes=0)
PAIRS = {b"%05d" % number: b"%05d" % number * 100 for number in range(10_000)}


def cached_after_reading(engine):
    assert {key: engine.get(key).value for key in PAIRS} == PAIRS
    engine.commit()
    return engine.stats()["cache_bytes"]


def test_the_caches_shrink_at_once_and_grow_again(tmp_path):
    with Engine.open(tmp_path, LARGE) as engine:
        for key, value in PAIRS.items():
            engine.put(key, value)
        engine.flush()
        assert cached_after_reading(engine) > 8 * MIB
        engine.resize(replace(LARGE, block_cache_bytes=MIB // 8))
        assert engine.stats()["cache_bytes"] <= MIB // 8 and cached_after_reading(engine) <= MIB // 8
        engine.resize(LARGE)
        assert cached_after_reading(engine) > 8 * MIB and engine.stats()["record_cache_bytes"]


def test_a_memtable_beyond_a_lowered_budget_is_flushed(tmp_path):
    with Engine.open(tmp_path, LARGE) as engine:
        for key, value in PAIRS.items():
            engine.put(key, value)
        engine.resize(replace(LARGE, memtable_bytes=MIB))
        for key, value in PAIRS.items():
            engine.put(key, value)
        stats = engine.stats()
        assert stats["memtable_bytes"] + stats["sealed_bytes"] < 1.1 * MIB
        cached_after_reading(engine)


@pytest.fixture
def long_log(tmp_path, monkeypatch):
    """What a folder holds whose log has 5 MB, with overwrites, deletes and a range delete far apart."""
    monkeypatch.setattr(spill, "SLACK_BYTES", 0)
    with Engine.open(tmp_path, LARGE) as engine:
        for key, value in PAIRS.items():
            engine.put(key, value)
            if key.endswith(b"99"):
                engine.delete(key[::-1])
                engine.put(b"0" + key[:-1], b"again")
        engine.delete_range(b"02", b"03", engine.greatest_hlc + 1, 0)
        return contents(engine)


def contents(engine):
    return {record.key: record.value for record in engine.scan()}


def test_a_log_beyond_the_budget_goes_to_tables_however_often_it_is_replayed(tmp_path, long_log):
    for compacts in (False, True, False):
        with Engine.open(tmp_path, replace(LARGE, memtable_bytes=MIB)) as engine:
            assert engine.stats()["memtable_bytes"] < 1.1 * MIB and contents(engine) == long_log
            if compacts:
                assert engine.run_steps(drop_below_hlc=engine.greatest_hlc + 1)
    with Engine.open(tmp_path, LARGE) as engine:
        engine.flush()
        engine.run_steps()
        engine.verify()
        assert contents(engine) == long_log


def test_a_start_that_fails_leaves_no_tables(tmp_path, long_log):
    (path,) = tmp_path.glob("*.log")
    path.write_bytes(path.read_bytes()[:4 * MIB])
    with pytest.raises(DamagedFile):
        Engine.open(tmp_path, replace(LARGE, memtable_bytes=MIB))
    assert not list(tmp_path.glob("*.sst"))


def test_on_a_full_disk_the_log_stays_in_memory(tmp_path, long_log, monkeypatch):
    def fail(*_):
        raise OSError(errno.ENOSPC, "no space")

    monkeypatch.setattr(spill, "add_all", fail)
    with Engine.open(tmp_path, replace(LARGE, memtable_bytes=MIB)) as engine:
        assert contents(engine) == long_log and not list(tmp_path.glob("*.sst"))
