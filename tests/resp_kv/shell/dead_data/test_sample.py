"""The estimate of dead data, against known amounts. tests/e2e/test_dead_data.py has those of a cluster."""

import os
from random import Random
from types import SimpleNamespace

import pytest

from resp_kv.shell.dead_data.estimator import Estimator
from resp_kv.shell.dead_data.kept_files import kept_files
from resp_kv.shell.dead_data.sample import Sample
from resp_kv.shell.storage.dead_items import DeadItemFilter

KEYS, VALUE_BYTES = 1000, 1000
ALL_BYTES = KEYS * VALUE_BYTES
UNPROVED = 0, 0


def about(share):
    return pytest.approx(share * ALL_BYTES, abs=0.06 * ALL_BYTES)


def fill(rig, numbers=range(KEYS), *options):
    for number in numbers:
        rig.run("SET", number, Random(number).randbytes(VALUE_BYTES), *options)


def sample_of(rig, limits=None):
    rig.store.commit()
    sample = Sample(rig.engine, limits or (rig.clock.now_ms, rig.clock.last + 1), rig.clock.now_ms, 0)
    sample.run()
    sample.close()
    assert not sample.is_partial
    return sample


@pytest.mark.parametrize("is_flushed", [False, True])
@pytest.mark.parametrize("line", ["DEL {}", "SET {} short"])
def test_deleted_and_replaced_values_can_go(rig, line, is_flushed):
    fill(rig)
    if is_flushed:
        rig.flush_to_tables()
    assert sample_of(rig).sizes["reclaimable"] == 0
    for number in range(400):
        rig.run(*line.format(number).split())
    sizes = sample_of(rig, UNPROVED).sizes
    assert sizes["reclaimable"] == about(0.4) and sizes["live"] == about(0.6)
    assert sizes["tombstones"] == pytest.approx(400 * 29 * line.startswith("DEL"), rel=0.1)


@pytest.mark.parametrize("is_flushed", [False, True])
def test_expired_values_are_held_until_the_proof(rig, is_flushed):
    fill(rig, range(300), "EX", 10)
    fill(rig, range(300, KEYS), "EX", 1000)
    if is_flushed:
        rig.flush_to_tables()
    assert sample_of(rig).next_deadline_ms == rig.clock.now_ms + 10_000
    rig.advance(11_000)
    sizes = sample_of(rig, UNPROVED).sizes
    assert (sizes["expired_strings"], sizes["reclaimable"]) == (about(0.3), 0)
    sizes = sample_of(rig).sizes
    assert (sizes["expired_strings"], sizes["reclaimable"]) == (0, about(0.3))


@pytest.mark.parametrize("line, share", [("DEL h", 0.5), ("PEXPIRE h 1", 0.5), ("FLUSHDB", 1.02)])
def test_the_items_of_a_dead_collection_count(rig, line, share):
    rig.engine.schedule.make_filter = DeadItemFilter
    fill(rig, range(500))
    rig.run("HSET", "h", *[word for at in range(500) for word in (at, Random(at + KEYS).randbytes(1000))])
    rig.flush_to_tables()
    rig.run(*line.split())
    rig.advance(10)
    assert sample_of(rig).sizes["reclaimable"] == about(share)


def test_small_values_that_were_replaced_in_the_log_count(rig):
    for count in (900, 300):
        rig.run("MSET", *[word for number in range(count) for word in (f"{number:04}", "value")])
    sample = sample_of(rig)
    assert sample.sizes["reclaimable"] == pytest.approx(sample.log_bytes / 4, rel=0.1)


def test_a_sample_ends_early_when_the_node_stops(rig):
    fill(rig)
    rig.flush_to_tables()
    sample = Sample(rig.engine, UNPROVED, rig.clock.now_ms, 0)
    sample.should_end = lambda: True
    sample.run()
    sample.close()
    assert sample.is_partial and not any(sample.sizes.values())


def test_an_empty_store_has_none(rig):
    assert sample_of(rig).sizes["reclaimable"] == 0


def test_replaced_tables_count_until_their_snapshot_is_closed(rig):
    reclaimer = SimpleNamespace(engine=rig.engine, background=None, loop=None, shared=rig)
    estimator = Estimator(reclaimer)
    fill(rig)
    rig.flush_to_tables()
    with rig.engine.snapshot():
        estimator.pinned.add(rig.engine.version)
        assert estimator.snapshot_bytes() == 0
        rig.run("FLUSHALL")
        rig.flush_to_tables()
        rig.run_steps()
        assert estimator.snapshot_bytes() == about(1)
    assert estimator.snapshot_bytes() == 0


def test_the_long_rest_ends_when_writes_stop_or_somebody_asks(rig):
    def has_rested_after_a_write():
        rig.run("INCR", "counter")
        rig.store.commit()
        return estimator.has_rested()

    loop = SimpleNamespace(time=lambda: 2)
    estimator = Estimator(SimpleNamespace(engine=rig.engine, background=None, loop=loop, shared=rig))
    estimator.rested_s, estimator.unwatched_rested_s = 1, 5
    assert not has_rested_after_a_write()
    assert estimator.has_rested()
    estimator.stats()
    assert has_rested_after_a_write()


def test_a_kept_file_counts_once_and_only_if_the_engine_is_done_with_it(tmp_path):
    for name in ("1.sst", "checkpoint/2.sst", "kv-backup.tmp/3.sst", "kept-log/4.log", "kept-log/5.log"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(bytes(1 << 16))
    os.link(tmp_path / "1.sst", tmp_path / "checkpoint/1.sst")
    os.link(tmp_path / "checkpoint/2.sst", tmp_path / "kv-backup.tmp/2.sst")
    os.link(tmp_path / "checkpoint/2.sst", tmp_path / "2.sst")         # replaced, but not yet removed
    sizes, sharers = kept_files(str(tmp_path), [SimpleNamespace(path=str(tmp_path / "1.sst"), number=1)])
    assert sizes == {"checkpoint": 1 << 16, "backup": 1 << 16, "kept_log": 2 << 16}
    assert sharers == {1: "checkpoint"}
