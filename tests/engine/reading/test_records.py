"""The record cache: what it must forget, what it must not keep too long, and what it may cost."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from engine import Engine, Options
from engine.entries.record import DELETE, Record
from tests.sizes import seeds

KIB = 1 << 10
SMALL = Options(memtable_bytes=1 << 20, block_cache_bytes=2 << 20, log_reserve_bytes=0)


@pytest.fixture
def engine(tmp_path):
    with Engine.open(tmp_path, SMALL) as engine:
        yield engine


def key_of(number):
    return b"%04d-key" % number


def hits(engine):
    return engine.stats()["record_cache_hits"]


def test_a_second_read_from_tables_comes_from_it(engine):
    engine.put(b"a", b"1")
    assert engine.get(b"a").value == b"1" and hits(engine) == 0
    engine.flush()
    assert [engine.get(b"a").value for _ in range(3)] == [b"1"] * 3 and hits(engine) == 2


def test_what_is_written_is_not_in_it(engine):
    engine.put(b"a", b"1")
    engine.flush()
    engine.get(b"a")
    engine.put(b"a", b"2")
    assert engine.get(b"a").value == b"2"
    engine.flush()
    assert [engine.get(b"a").value, engine.get(b"a").value] == [b"2", b"2"]
    engine.delete(b"a")
    engine.flush()
    assert engine.get(b"a") is None is engine.get(b"a")


def test_an_older_version_that_comes_late_changes_nothing(engine):
    engine.put_record(Record(b"a", b"new", 9, 1))
    engine.flush()
    engine.get(b"a")
    engine.put_record(Record(b"a", b"old", 8, 1))
    engine.commit()
    assert engine.get(b"a").value == b"new"


def test_a_range_delete_ends_all_of_it(engine):
    engine.put(b"a", b"1")
    engine.flush()
    engine.get(b"a")
    engine.delete_range(b"", b"", engine.greatest_hlc + 1, 0)
    engine.commit()
    assert engine.get(b"a") is None
    engine.put(b"a", b"2")
    engine.flush()
    assert engine.get(b"a").value == engine.get(b"a").value == b"2"


def test_a_walk_over_all_keys_pushes_out_nothing(engine):
    for number in range(9000):
        engine.put(key_of(number), b"v" * 400)
    engine.flush()
    steady = [key_of(number) for number in range(50)]
    for _ in range(3):
        for key in steady:
            engine.get(key)
    for number in range(100, 9000):
        engine.get(key_of(number))
        if number % 40 == 0:
            for key in steady:
                engine.get(key)
        engine.commit()
    before = hits(engine)
    for key in steady:
        engine.get(key)
    assert hits(engine) - before >= 45


def test_both_caches_keep_to_one_budget(engine):
    for number in range(9000):
        engine.put(key_of(number), b"v" * 400)
    engine.flush()
    for _ in range(3):
        for number in range(9000):
            engine.get(key_of(number))
        engine.commit()
    stats = engine.stats()
    assert 0 < stats["record_cache_bytes"] <= SMALL.block_cache_bytes // 2
    assert stats["cache_bytes"] <= SMALL.block_cache_bytes


def test_its_index_is_paid_for(engine):
    engine.put(b"a", b"1")
    engine.flush()
    engine.get(b"a")
    assert engine.records.used_bytes > 128 * KIB           # one chunk would be 64
    assert engine.records.used_bytes + engine.cache.budget_bytes == SMALL.block_cache_bytes


def test_blocks_of_dropped_tables_count_until_they_give_way(engine):
    for _ in range(5):
        for number in range(1000):
            engine.put(key_of(number), b"v" * 1000)
        engine.flush()
        engine.run_steps()
        for number in range(1000):
            engine.get(key_of(number))
            engine.commit()
            held = engine.cache.used_bytes + engine.cache.retired_bytes + engine.records.used_bytes
            assert held <= SMALL.block_cache_bytes
    assert engine.stats()["compactions"] and engine.cache.evictions


class Twin:
    """An engine, and a dict of the records that it must answer with."""

    KEYS = 1500

    def __init__(self, seed):
        self.chance, self.there, self.hlc, self.engine = random.Random(seed), {}, 1 << 20, None

    def act(self):
        self.hlc += 2                          # even ones; what comes late has an odd one
        [action] = self.chance.choices((self.read, self.put, self.delete, self.expire, self.put_late),
                                       (88, 6, 1, 3, 2))
        action(key_of(int(self.KEYS * self.chance.random() ** 2)))
        self.engine.commit()

    def read(self, key):
        assert self.engine.get(key) == (None if self.there[key].deleted else self.there[key])

    def put(self, key):
        self.store(Record(key, b"%d" % self.hlc * self.chance.choice((1, 200, 600)), self.hlc, 1))

    def delete(self, key):
        self.store(Record(key, b"", self.hlc, 1, kind=DELETE))

    def expire(self, key):
        """EXPIRE or PERSIST: the same dot with a later annotation."""
        if (old := self.engine.get(key)) is not None:
            self.store(Record(key, old.value, old.hlc, 1, self.chance.choice((0, self.hlc << 20)), self.hlc))

    def put_late(self, key):
        self.store(Record(key, b"late", self.hlc - self.chance.randrange(1, 9999, 2), 1))

    def store(self, record):
        self.engine.put_record(record)
        self.there[record.key] = max(self.there.get(record.key, record), record,
                                     key=lambda each: (each.hlc, each.annotation))

    def delete_range(self):
        self.hlc += 2
        first = self.chance.randrange(100)
        self.engine.delete_range(key_of(first), key_of(first + 50), self.hlc, 1)
        for key in map(key_of, range(first, first + 50)):
            self.there[key] = Record(key, b"", self.hlc, 1, kind=DELETE)

    def act_beside_a_step(self, pool):
        """The step is finished after so many actions, however quick it is: a seed has one outcome."""
        step = self.engine.take_step()
        running = pool.submit(step.run) if step else None
        for _ in range(300):
            self.act()
        if running:
            running.result()
            assert self.engine.finish(step) is None
            step.cleanup()


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(3))
def test_against_a_dict(tmp_path, seed):
    """Puts, deletes, late versions, EXPIRE, range deletes, steps in a thread, restarts, while it is full."""
    twin = Twin(seed)
    with Engine.open(tmp_path, SMALL) as twin.engine:
        for number in range(twin.KEYS):
            twin.put(key_of(number))
    for _ in range(2):
        with Engine.open(tmp_path, SMALL) as twin.engine, ThreadPoolExecutor(1) as pool:
            for turn in range(50):
                twin.act_beside_a_step(pool)
                if turn % 15 == 14:
                    twin.delete_range()
            assert hits(twin.engine) > 1000 and twin.engine.records.evictions > 1000
            assert twin.engine.stats()["compactions"]
