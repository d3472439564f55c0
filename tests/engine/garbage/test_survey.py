"""Surveys give back the space of records that are replaced, deleted or expired, and change no answer."""

import random
from dataclasses import replace

import pytest

from engine import Options
from engine.entries.record import Record
from engine.garbage.survey import Survey
from tests.io_counts import read_bytes

KEYS = [b"key:%04d" % number for number in range(400)]
VALUE_BYTES = 8000
FULL_BYTES = len(KEYS) * VALUE_BYTES


@pytest.fixture
def engine(open_engine, small):
    """No compaction by size comes to help."""
    return open_engine(options=replace(small, memtable_bytes=64 << 20, log_bytes_max=64 << 20,
                                       table_bytes_max=1 << 20, level_bytes_base=64 << 20,
                                       level0_tables_trigger=50, level0_tables_stop=60))


def fill(engine, keys=KEYS, deadline_ms=0):
    rng = random.Random(1)
    for key in keys:
        engine.put(key, rng.randbytes(VALUE_BYTES), deadline_ms)


def survey(engine, now_ms, below_hlc, **options):
    made = Survey(engine, now_ms, below_hlc, **options)
    made.run()
    made.has_work = made.finish()
    return made


def reclaim(engine, now_ms=0):
    while survey(engine, now_ms, engine.greatest_hlc + 1).has_work:
        engine.run_steps(now_ms, engine.greatest_hlc + 1)
    return engine.stats()["table_bytes"]


def test_live_data_is_left_alone(engine):
    fill(engine)
    engine.flush()
    engine.delete(KEYS[0])
    assert not survey(engine, 0, engine.greatest_hlc + 1).has_work


def test_deletes_that_are_still_in_memory_free_the_tables(engine):
    fill(engine)
    engine.flush()
    for key in KEYS[::2]:
        engine.delete(key)
    assert reclaim(engine) < FULL_BYTES * 0.55
    assert [record.key for record in engine.scan()] == KEYS[1::2]


def test_expired_records_go_from_among_older_and_later_ones(engine):
    fill(engine, [KEYS[0] + b"old", KEYS[-2] + b"old"])
    engine.flush()
    fill(engine, KEYS[::2], deadline_ms=100)
    fill(engine, KEYS[1::2], deadline_ms=200)
    engine.flush()
    assert reclaim(engine, 99) > FULL_BYTES
    assert reclaim(engine, 100) < FULL_BYTES * 0.55


def test_a_memtable_of_garbage_is_flushed(engine):
    fill(engine, deadline_ms=100)
    fill(engine, [key + b"more" for key in KEYS], deadline_ms=100)
    assert reclaim(engine, 100) == 0
    assert engine.stats()["memtable_keys"] == 0


def test_garbage_above_the_watermark_stays_and_is_reported(engine):
    fill(engine, deadline_ms=100)
    engine.flush()
    made = survey(engine, 50, 1, wall_ms=100)
    assert not made.has_work and made.held_bytes > FULL_BYTES * 0.9


def test_an_extended_deadline_in_memory_holds_back_no_other_record(engine):
    engine.schedule.writes_supersede = True
    engine.put(b"session", b"")
    fill(engine, deadline_ms=100)
    engine.flush()
    old = engine.get(b"session")
    engine.put_record(Record(old.key, b"", old.hlc, old.actor, 10**6, engine.greatest_hlc + 1))
    engine.schedule.note_wasteful([table.number for table in engine.version.tables()])
    engine.run_steps(100, engine.greatest_hlc + 1)
    assert engine.stats()["entries"] == 1


def test_a_damaged_table_is_reported_and_the_others_are_surveyed(engine):
    fill(engine, [b"other" + key for key in KEYS[:10]])
    engine.flush()
    with open(engine.version.tables()[0].path, "r+b") as file:
        file.write(b"damage" * 100)
    fill(engine, deadline_ms=100)
    engine.flush()
    made = survey(engine, 100, engine.greatest_hlc + 1)
    assert made.error is not None and len(made.wasteful) == 1


@pytest.mark.parametrize("seed", range(2))
def test_rewriting_any_table_changes_no_answer(open_engine, seed):
    engine, rng, model, now_ms = open_engine(), random.Random(seed), {}, 1
    for _ in range(25):
        for key in rng.sample(KEYS, 40):
            if rng.random() < 0.3:
                engine.delete(key)
                model.pop(key, None)
            else:
                model[key] = rng.randbytes(300), rng.choice([0, now_ms + rng.randrange(1, 8)])
                engine.put(key, *model[key])
        now_ms += 1
        if rng.random() < 0.7:
            engine.flush()
        engine.schedule.note_wasteful([one.number for one in engine.version.tables() if rng.random() < 0.5])
        engine.run_steps(now_ms, engine.greatest_hlc + 1)
        stored = {one.key: one.value for one in engine.scan() if not 0 < one.deadline_ms <= now_ms}
        assert stored == {key: value for key, (value, due_ms) in model.items() if not 0 < due_ms <= now_ms}


def test_the_caches_give_back_what_was_deleted_and_keep_the_rest(open_engine):
    engine = open_engine(options=Options(log_reserve_bytes=0))
    keys = [b"%04d" % number for number in range(800)]
    fill(engine, keys)
    engine.flush()
    values = [engine.get(key).value for key in keys]
    full_bytes = engine.stats()["cache_bytes"]
    clean_caches(engine)
    assert engine.stats()["cache_bytes"] == full_bytes > 2 * len(keys) * VALUE_BYTES
    for key in keys[10:]:
        engine.delete(key)
    reclaim(engine)
    clean_caches(engine)
    assert engine.stats()["cache_bytes"] == 0
    assert [engine.get(key).value for key in keys[:10] * 2] == values[:10] * 2
    assert engine.get(keys[10]) is None


def clean_caches(engine):
    engine.records.release_if_stale()
    slot, numbers = 0, {table.number for table in engine.version.tables()}
    while slot := engine.cache.evict_others(numbers, slot, 100):
        pass


def test_a_range_delete_that_is_still_in_memory_frees_the_tables(engine):
    fill(engine)
    engine.flush()
    engine.delete_range(b"", b"z", engine.greatest_hlc + 1, 0)
    assert reclaim(engine) == 0


@pytest.mark.parametrize(("replaced", "has_work"), [(40, False), (200, True)])
def test_a_total_share_leaves_wasteful_tables_alone_until_much_of_all_is_dead(engine, replaced, has_work):
    for keys in (KEYS[replaced:], KEYS[:replaced], KEYS[:replaced]):
        fill(engine, keys)
        engine.flush()
    lenient = survey(engine, 0, engine.greatest_hlc + 1, total_share=0.2)
    assert (lenient.has_work, lenient.has_left_garbage) == (has_work, not has_work)
    assert reclaim(engine) < FULL_BYTES * 1.05


def test_large_values_are_read_once_for_all_surveys(engine):
    rng, size = random.Random(1), 200_000
    for keys in (KEYS[:20], KEYS[:20:4]):
        for key in keys:
            engine.put(key, rng.randbytes(size), 100 if key == KEYS[1] else 0)
        engine.flush()
    engine.delete(KEYS[2])
    engine.flush()
    first, before = survey(engine, 100, engine.greatest_hlc + 1), read_bytes()
    assert survey(engine, 100, engine.greatest_hlc + 1).shares == first.shares
    assert read_bytes() - before < size
    sizes = {table.number: table.file_bytes for table in engine.version.tables()}
    dead_bytes = sum(share * sizes[number] for number, share in first.shares.items())
    assert 6 * size < dead_bytes < 8 * size
