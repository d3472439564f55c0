"""Which keys a single node evicts, without its shell."""

from array import array

import pytest

from resp_kv.eviction.alone import LocalEviction
from resp_kv.eviction.candidates import Candidates
from resp_kv.eviction.evictor import ranges_of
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


def walk_through(rig, walk):
    work = rig.store.walk(walk)
    work.run()
    work.close()


def evict(rig, keys, after_walk=lambda: None):
    evictor = rig.eviction.evictor
    evictor.goal_bytes = evictor.freed_bytes + keys * KEY_BYTES
    evictor.advance()
    while rig.walks:
        walk, done = rig.walks.pop()
        walk_through(rig, walk)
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


USES = """GET {}; STRLEN {}; MGET none {}; TOUCH {}; DUMP {}; SETNX {} v; SET {} v NX GET; PERSIST {};
    EXPIRE {} 100 XX; MULTI, GET {}, EXEC; SELECT 1, MULTI, SELECT 0, GET {}, EXEC; ZUNION 1 {};
    EVAL redis.call('GET',ARGV[1]) 0 {}; CLIENT NO-TOUCH ON, TOUCH {}; CLIENT TRACKING ON, GET {}"""
NO_USES = """TTL {}; PTTL {}; EXPIRETIME {}; TYPE {}; EXISTS {}; MEMORY USAGE {}; OBJECT ENCODING {};
    WATCH {}; SCAN 0 TYPE string MATCH {}; MULTI, GET {}, DISCARD; EVAL redis.call('EXISTS',KEYS[1]) 1 {};
    SELECT 1, GET {}; CLIENT NO-TOUCH ON, GET {}; CLIENT NO-TOUCH ON, MULTI, GET {}, EXEC;
    CLIENT NO-TOUCH ON, EVAL redis.call('GET',KEYS[1]) 1 {}"""


@pytest.mark.parametrize("commands, is_use", [(each.strip(), text is USES) for text in (USES, NO_USES)
                                              for each in text.split(";")])
def test_only_what_redis_counts_is_a_use(rig, commands, is_use):
    write(rig, range(90))
    for number in range(10):
        client = rig.new_client()
        for line in commands.split(", "):
            client.run(*line.format(f"k{number}").split())
    evict(rig, 45)
    assert left(rig, range(10)) == (10 if is_use else 0)


def test_among_used_keys_the_time_of_use_decides(rig):
    rig.run("CONFIG", "SET", "notify-keyspace-events", "EA")
    rig.new_client().run("PSUBSCRIBE", "*")
    write(rig, range(KEYS))
    for number in reversed(range(KEYS)):
        rig.run("GET", f"k{number}")
        rig.advance(10)
    evict(rig, 200)
    assert left(rig, range(500)) == 500 and left(rig, range(KEYS - 100, KEYS)) <= 30


def test_a_hot_set_stays_that_fills_most_of_the_cache(rig):
    write(rig, range(KEYS))
    rig.run("MGET", *[f"k{number}" for number in range(750)])
    evict(rig, 100)
    assert left(rig, range(750)) == 750 and left(rig, range(750, KEYS)) <= 50


def test_many_small_new_keys_stay_beside_few_large_ones(rig):
    for number in range(300):
        rig.run("SET", f"page{number}", "v" * 9000)
        rig.advance(10)
        if number >= 150:
            rig.run("MSET", *[word for each in range(10) for word in (f"k{10 * number + each}", 1)])
    evict(rig, 6000)
    assert left(rig, range(1500, 3000)) == 1500 and rig.node.stats.evicted_keys >= 70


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


def idle_times(rig):
    """Return the ms since the last use of each stored key that the node knows one of."""
    evictor, times, start = rig.eviction.evictor, [], b""
    while start is not None:
        ranges = [(max(first, start), end) for first, end in ranges_of(evictor.modes)]
        walk = Candidates(ranges, evictor.modes, rig.clock.now_ms, 1 << 30, 0)
        walk_through(rig, walk)
        times += array("I", evictor.idle_times(walk.hashes()))
        start = walk.stopped_at
    return [each - 1 for each in times if each]


def read_others(rig, numbers):
    for start in numbers[::1000]:
        rig.run("MGET", *range(start, start + 1000))
        rig.advance(100)


def test_the_table_grows_to_its_limit_and_keeps_the_latest_uses(rig):
    uses = rig.eviction.evictor.recent_uses
    uses.configure(rig.eviction.caches, 32 << 10)
    assert uses.size_bytes <= 32 << 10
    write(rig, range(100))
    for start in range(0, 50_000, 1000):
        rig.run("MGET", *[f"k{number}" for number in range(50 if start else 100)])
        read_others(rig, range(start, start + 1000))
    assert 50 <= len(idle_times(rig)) <= 53 and uses.size_bytes <= 32 << 10

    uses.configure(rig.eviction.caches, 600 << 10)
    read_others(rig, range(15_000))
    assert uses.size_bytes > 100 << 10 and len(idle_times(rig)) >= 50
    read_others(rig, range(200_000))
    assert 500 << 10 < uses.size_bytes <= 600 << 10


def test_the_order_of_uses_outlasts_the_ticks(rig):
    day_ms = 86_400_000
    write(rig, range(6))
    for number in range(6):
        rig.run("GET", f"k{number}")
        rig.advance(day_ms)
    days = sorted(round(each / day_ms, 1) for each in idle_times(rig))
    assert len(days) == 6 and days[:3] == [1, 2, 3] and days[3] > 3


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
