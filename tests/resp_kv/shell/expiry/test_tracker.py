"""Each key that expires is counted and reported once, wherever its record lies."""

import random
from dataclasses import replace

import pytest

from cluster.placement.keys import named_in, slot_of, stored_key
from cluster.storage.replica import Replica
from cluster.versions.state import EMPTY, State, put, to_record
from cluster.versions.version import Version
from engine.entries.record import PUT, Record
from tests.resp_kv.rig import Rig
from tests.sizes import seeds

HOUR_MS = 3_600_000


def listen(rig):
    """Return the list that receives the names of expired keys."""
    names = []
    rig.run("CONFIG", "SET", "notify-keyspace-events", "Ex")
    rig.node.observers.announce_expired = lambda keys: names.extend(map(named_in, keys))
    return names


def test_expired_keys_counts_keys_and_not_reads(rig):
    rig.run("SET", "read", 1, "PX", 10)
    rig.run("SET", "unread", 1, "PX", 10)
    rig.run("SADD", "large", *range(300))
    rig.run("PEXPIRE", "large", 10)
    rig.advance(10)
    for _ in range(5):
        rig.run("GET", "read")
        rig.expire_keys()
    assert rig.node.stats.expired_keys == 3


def test_a_key_that_has_come_past_the_store_expires(rig):
    rig.expire_keys()
    key = stored_key(0, b"k")
    rig.engine.put_record(Record(key, b"v", rig.clock.stamp(), 2, rig.clock.now_ms + 10, 0, PUT))
    rig.store.note_replaced(key, key + b"\0")
    rig.advance(10)
    rig.expire_keys()
    assert rig.node.stats.expired_keys == 1


@pytest.mark.parametrize("is_placeholder", [False, True])
def test_a_mark_tells_a_lagging_replica_whether_its_key_has_expired(rig, is_placeholder):
    rig.run("SET", "k", 1, "PX", 10)
    hlc, actor, mark, _, value = to_record(
        put(State(), EMPTY, rig.clock.now_ms + 20 << 16, 3, b"1", is_placeholder, (1 << 63) + 7))
    Replica(rig.store, rig.clock).apply_all([Version(stored_key(0, b"k"), hlc, actor, mark, value=value)])
    rig.advance(HOUR_MS)
    rig.expire_keys()
    assert rig.node.stats.expired_keys == is_placeholder


def test_during_a_pause_a_key_is_hidden_but_does_not_expire(rig):
    rig.run("SET", "k", 1, "PX", 10)
    rig.run("CLIENT", "PAUSE", 60_000, "WRITE")
    rig.advance(10)
    rig.expire_keys()
    assert (rig.run("GET", "k"), rig.run("DBSIZE"), rig.node.stats.expired_keys) == (None, 1, 0)
    rig.run("CLIENT", "UNPAUSE")
    rig.expire_keys()
    assert (rig.run("DBSIZE"), rig.node.stats.expired_keys) == (0, 1)


@pytest.mark.parametrize("command", ["DEL k", "PERSIST k", "SET k 2", "EXPIRE k 9999", "FLUSHALL", "FLUSHDB"])
@pytest.mark.parametrize("ttl_ms", [10, HOUR_MS])
def test_a_cancelled_deadline_is_not_counted(rig, command, ttl_ms):
    rig.run("SET", "k", 1, "PX", ttl_ms)
    rig.flush_to_tables()
    rig.run(*command.split())
    rig.flush_to_tables()
    rig.advance(ttl_ms)
    rig.expire_keys()
    rig.run("SET", "k", 3)
    assert rig.node.stats.expired_keys == 0


def test_a_hash_that_loses_its_last_field_has_not_expired(rig):
    rig.run("HSET", "h", "f", 1)
    rig.run("HPEXPIRE", "h", 10, "FIELDS", 1, "f")
    rig.advance(20)
    rig.expire_keys()
    assert (rig.run("EXISTS", "h"), rig.node.stats.expired_keys) == (0, 0)


def test_keys_from_before_a_restart_are_found_on_disk(tmp_path):
    rig = Rig(tmp_path)
    rig.run("SET", "in a table", 1, "PX", HOUR_MS)
    rig.flush_to_tables()
    rig.run("SET", "in the log", 1, "PX", 2 * HOUR_MS)
    rig.close()
    rig = Rig(tmp_path)
    names = listen(rig)
    for expected in ([], [b"in a table"], [b"in a table", b"in the log"]):
        rig.expire_keys()
        assert names == expected
        rig.advance(HOUR_MS)
    rig.close()


def master_of(rig, *keys):
    rig.node.keyspaces[0].shared.shown = tuple((slot, slot) for slot in sorted(map(slot_of, keys)))
    rig.expire_keys()


@pytest.mark.parametrize("ttl_ms", [10, HOUR_MS])
def test_keys_of_another_master_have_no_timers_until_their_slot_comes_here(rig, ttl_ms):
    master_of(rig, b"mine")
    for key in ("mine", "taken over", "other"):
        rig.run("SET", key, 1, "PX", ttl_ms)
    assert rig.store.expiry.queue.count == (ttl_ms == 10)
    rig.flush_to_tables()
    master_of(rig, b"mine", b"taken over")
    rig.advance(ttl_ms)
    rig.expire_keys()
    assert rig.node.stats.expired_keys == 2


@pytest.mark.parametrize("is_scanning", [False, True])
def test_a_first_listener_hears_of_all_masters_keys_that_expire_from_then_on(rig, is_scanning):
    master_of(rig, b"mine")
    for key, ttl_ms in (("before", 10), ("mine", 21_000), ("other", 20_500), ("late", HOUR_MS)):
        rig.run("SET", key, 1, "PX", ttl_ms)
    rig.run("SET", "{mine} beyond the window", 1, "PX", 40_000)
    rig.advance(20_000)
    scan = rig.store.expiry.begin_scan() if is_scanning else rig.expire_keys()
    names = listen(rig)
    rig.advance(2000)
    rig.node.observers.expire_keys()
    if is_scanning:
        scan.run()
        rig.store.expiry.end_scan()
        rig.node.observers.expire_keys()       # ends the merge; the next scan begins a tick later
    rig.expire_keys()
    assert names == [b"other", b"mine"]
    rig.advance(HOUR_MS)
    rig.expire_keys()
    assert names[2:] == [b"{mine} beyond the window", b"late"] and rig.node.stats.expired_keys == 2


def test_a_deadline_that_was_shortened_while_the_slot_was_away_counts(rig):
    rig.expire_keys()
    rig.run("SET", "k", 1, "PX", 20_000)
    master_of(rig, b"mine")
    rig.run("PEXPIRE", "k", 5000)
    master_of(rig, b"mine", b"k")
    rig.expire_keys()
    rig.advance(5000)
    rig.expire_keys()
    assert rig.node.stats.expired_keys == 1


def test_added_slots_may_have_more_early_keys_than_the_queue_holds(tmp_path):
    rig = Rig(tmp_path, memtable_bytes="64mb")
    master_of(rig, b"m")
    for name, count, ttl_ms in (("{m}", 22_000, 25_000), ("{o}" * 333, 2200, 100), ("{o}", 20_000, 200)):
        for number in range(count):
            rig.run("SET", f"{name}{number}", 1, "PX", ttl_ms)
    names = listen(rig)
    for _ in range(30):
        rig.advance(1000)
        rig.expire_keys()
    assert len(names) == len(set(names)) == 44_200 and rig.node.stats.expired_keys == 22_000
    rig.close()


def test_compaction_keeps_what_is_not_reported_yet(rig):
    rig.run("SET", "k", 1, "PX", HOUR_MS)
    deadline_ms = rig.clock.now_ms + HOUR_MS
    rig.advance(2 * HOUR_MS)
    assert rig.store.expiry.purge_ms < deadline_ms
    rig.expire_keys()
    assert rig.store.expiry.purge_ms > deadline_ms


@pytest.mark.parametrize("same_deadline", [False, True])
def test_more_deadlines_than_the_queue_holds(tmp_path, same_deadline):
    rig = Rig(tmp_path, memtable_bytes="1mb")
    names, queue = listen(rig), rig.store.expiry.queue
    keys = [b"key:%d" % number for number in range(5000)]
    for number, key in enumerate(keys):
        rig.run("SET", key, 1, "PX", 1000 if same_deadline else 1 + number * 7919 % 1000)
    assert queue.count < len(keys) / 3 and queue.bytes <= queue.bytes_max
    for _ in range(4):
        rig.advance(250)
        rig.expire_keys()
    assert sorted(names) == sorted(keys)
    rig.close()


def test_no_key_is_missed_when_the_budget_changes(tmp_path):
    rig = Rig(tmp_path, memtable_bytes="64mb")
    names, tracker = listen(rig), rig.store.expiry
    keys = [b"key:%d" % number for number in range(5000)]
    for number, key in enumerate(keys):
        rig.run("SET", key, 1, "PX", 1 + number * 7919 % 1000)
    for memtable_bytes in (1 << 20, 64 << 20, 2 << 20, 1 << 20):
        rig.engine.resize(replace(rig.engine.options, memtable_bytes=memtable_bytes))
        tracker.follow_engine()
        assert 0 < tracker.queue.bytes <= tracker.queue.bytes_max <= max(1 << 17, memtable_bytes // 16)
        rig.advance(250)
        rig.expire_keys()
    assert sorted(names) == sorted(keys)
    rig.close()


@pytest.mark.parametrize("seed", seeds(3))
def test_random_histories_against_a_dict(rig, seed):
    """Writes also happen while a scan is under way, and between a deadline and the next timer."""
    rng, names, tracker = random.Random(seed), listen(rig), rig.store.expiry
    rig.run_steps = lambda: rig.engine.run_steps(tracker.purge_ms, rig.clock.last + 1)     # as a server does
    deadlines, expected, scan = {}, [], None
    for _ in range(1500):
        key, now_ms, choice = b"%d" % rng.randrange(40), rig.clock.now_ms, rng.random()
        ttl_ms = rng.choice([5, 500, 20_000, 40_000, 100_000])
        if choice < 0.4:
            rig.run("SET", key, 1, "PX", ttl_ms)
            deadlines[key] = now_ms + ttl_ms
        elif choice < 0.6 and rig.run("PEXPIRE", key, ttl_ms):
            deadlines[key] = now_ms + ttl_ms
        elif choice < 0.7:
            rig.run(rng.choice(["DEL", "PERSIST"]), key)
            deadlines.pop(key, None)
        elif choice < 0.72:
            rig.flush_to_tables()
        else:
            if scan is not None:
                scan.run()
                tracker.end_scan()
            rig.node.observers.expire_keys()
            scan = tracker.begin_scan()
            rig.advance(rng.choice([1, 100, 3000]))
            due = [name for name, deadline_ms in deadlines.items() if deadline_ms <= rig.clock.now_ms]
            expected += due
            deadlines = {name: deadlines[name] for name in deadlines.keys() - due}
    if scan is not None:
        scan.run()
        tracker.end_scan()
    rig.expire_keys()
    assert sorted(names) == sorted(expected)
    assert rig.node.stats.expired_keys == len(expected) > 100


@pytest.mark.parametrize("seed", seeds(3))
def test_random_histories_with_moving_slots(rig, seed):
    """A key counts if the node is master of its slot when it expires."""
    rng, tracker, keys = random.Random(seed), rig.store.expiry, [b"%d" % number for number in range(40)]
    rig.run_steps = lambda: rig.engine.run_steps(tracker.purge_ms, rig.clock.last + 1)
    deadlines, expected, mine = {}, 0, keys
    for _ in range(1500):
        key, choice, ttl_ms = rng.choice(keys), rng.random(), rng.choice([5, 500, 9000, 20_000, 100_000])
        if choice < 0.55:
            rig.run("SET", key, 1, "PX", ttl_ms)
            deadlines[key] = rig.clock.now_ms + ttl_ms
        elif choice < 0.6:
            rig.run(rng.choice(["DEL", "PERSIST"]), key)
            deadlines.pop(key, None)
        elif choice < 0.62:
            rig.flush_to_tables()
        elif choice < 0.7:
            master_of(rig, *(mine := rng.sample(keys, 20)))
        else:
            rig.advance(rng.choice([1, 100, 3000]))
            rig.expire_keys()
            due = [name for name, deadline_ms in deadlines.items() if deadline_ms <= rig.clock.now_ms]
            expected += len(set(due) & set(mine))
            deadlines = {name: deadlines[name] for name in deadlines.keys() - due}
            assert rig.node.stats.expired_keys == expected
    assert expected > 100
