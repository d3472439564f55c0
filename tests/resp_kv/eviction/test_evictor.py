"""Which keys a single node evicts, without its shell."""

import pytest

from resp_kv.eviction.alone import LocalEviction
from resp_kv.eviction.recent_reads import RecentReads
from resp_kv.eviction.shares import Contents
from tests.resp_kv.rig import Rig

KEYS, VALUE = 900, "v" * 100
KEY_BYTES = 125


@pytest.fixture
def rig(tmp_path):
    made = Rig(tmp_path, eviction_databases="0", eviction_disk_bytes="1gb")
    made.walks = []
    made.eviction = LocalEviction(made.node, lambda walk, done: made.walks.append((walk, done)))
    made.eviction.follow_config()
    yield made
    made.close()


def write(rig, numbers, *options):
    for number in numbers:
        rig.run("SET", f"k{number}", VALUE, *options)
        rig.advance(100)


def evict(rig, keys, after_walk=lambda: None):
    evictor = rig.eviction.evictor
    evictor.goal_bytes = evictor.freed_bytes + keys * KEY_BYTES
    evictor.advance()
    while rig.walks:
        walk, done = rig.walks.pop()
        work = rig.store.walk(walk)
        work.run()
        work.close()
        after_walk()
        done(walk)
        rig.store.commit()


def left(rig, numbers):
    return len({f"k{number}".encode() for number in numbers} & set(rig.run("KEYS", "*")))


def test_the_oldest_unread_keys_go(rig):
    write(rig, range(KEYS))
    rig.flush_to_tables()
    assert all(rig.run("GET", f"k{number}") for number in range(100))
    evict(rig, 200)
    assert left(rig, range(100)) == 100 and left(rig, range(600, KEYS)) == 300
    assert 180 <= KEYS - left(rig, range(KEYS)) == rig.node.stats.evicted_keys <= 260


def test_a_key_that_was_read_outlasts_the_first_laps_of_a_young_cache(rig):
    for number in range(KEYS):
        rig.run("SET", f"k{number}", VALUE)
        rig.advance(1)
    assert all(rig.run("GET", f"k{number}") for number in range(50))
    evict(rig, 450)
    assert rig.eviction.evictor.laps >= 2 and left(rig, range(50)) == 50


def test_a_key_that_is_written_after_the_walk_stays(rig):
    def write_all():
        if rig.eviction.evictor.laps > 1:
            rig.eviction.evictor.goal_bytes = 0
        write(rig, range(20))
        rig.run("HSET", "large", "f0", "new" + str(rig.clock.now_ms))

    rig.run("HSET", "large", *[word for number in range(1000) for word in (f"f{number}", VALUE)])
    write(rig, range(20))
    evict(rig, 1000, write_all)
    assert rig.node.stats.evicted_keys == 0 and rig.run("HLEN", "large") == 1000
    evict(rig, 100_000)
    assert rig.run("DBSIZE") == 0 and rig.run("HLEN", "large") == 0


def test_other_databases_and_keys_without_a_ttl_stay(rig):
    rig.run("CONFIG", "SET", "eviction-policy", "volatile-lru")
    rig.eviction.follow_config()
    write(rig, range(50))
    write(rig, range(50, 100), "EX", 100_000)
    rig.run("SELECT", 1)
    write(rig, range(100), "EX", 100_000)
    evict(rig, 1000)
    assert rig.eviction.evictor.is_barren and rig.run("DBSIZE") == 100
    rig.run("SELECT", 0)
    assert left(rig, range(50)) == rig.run("DBSIZE") == 50


def test_the_filter_grows_to_its_limit_and_forgets_after_two_rotations(rig):
    reads = rig.store.recent_reads = RecentReads(64)
    reads.use_databases(bytes([1]) * 256)
    reads.bytes_max = 512
    write(rig, range(KEYS))
    sizes = set()
    for number in list(range(KEYS)) * 8:
        rig.run("GET", f"k{number}")
        if reads.is_full:
            reads.rotate()
            sizes.add(reads.size_bytes)
    assert len(sizes) > 1 and max(sizes) == 512
    hashes = bytes(range(256)) * 8
    assert any(reads.ranks(hashes))
    reads.rotate()
    reads.rotate()
    assert not any(reads.ranks(hashes))


@pytest.mark.parametrize("contents, expects_repair, excess", [
    (Contents(caches=600), True, 0),
    (Contents(caches=750), True, 70),
    (Contents(caches=300, others=500), True, 120),
    (Contents(caches=100, others=2000), True, 100),
    (Contents(caches=650, awaiting=200), True, 30),
    (Contents(caches=650, awaiting=200), False, 170),
    (Contents(caches=400, awaiting=400), True, 120),
    (Contents(caches=300, awaiting=500), False, 0)])
def test_how_much_has_to_go(contents, expects_repair, excess):
    assert contents.excess_bytes(1000, expects_repair=expects_repair) == excess
