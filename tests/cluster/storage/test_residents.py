"""Large collections of a single node: what commands read of them, their memory, and their directory."""

import random

import pytest

from cluster.collections.hash import Hash
from cluster.collections.list import List
from tests.resp_kv.paged import paged, tiny_pages

__all__ = ["paged", "tiny_pages"]
NAMES = [b"%d" % number for number in range(3000)]
VALUE = b"v" * 100


def fill(node):
    node.run("HSET", "h", *[word for name in NAMES for word in (name, VALUE)])
    node.run("SADD", "s", *[name + VALUE for name in NAMES])
    node.run("ZADD", "z", *[word for name in NAMES for word in (name, name + VALUE)])
    node.run("RPUSH", "l", *[name + VALUE for name in NAMES])
    node.run("EVAL", "for i = 1, 3000 do redis.call('XADD', KEYS[1], i, 'f', ARGV[1]) end", 1, "x", VALUE)


def scanned(node, command, key, *options):
    cursor, found = None, []
    while cursor != b"0":
        cursor, some = node.run(command, key, cursor or 0, *options)
        found += some
    return found


def test_the_first_commands_after_a_restart_load_only_what_they_need(paged):
    fill(paged)
    paged.run("XGROUP", "CREATE", "x", "g", "1500")
    paged.cache_bytes = 1 << 30
    paged.make_cold()
    ask = paged.run
    assert [ask("HLEN", "h"), ask("SCARD", "s"), ask("ZCARD", "z"), ask("LLEN", "l")] == [3000] * 4
    assert (ask("HGET", "h", "7"), ask("HDEL", "h", "7"), ask("SADD", "s", "new")) == (VALUE, 1, 1)
    assert (ask("LPUSH", "l", "new"), ask("ZADD", "z", "-1", "new")) == (3001, 1)
    assert paged.residents.bytes < 60_000, "no segment is loaded"
    assert (ask("RPOP", "l"), ask("ZRANK", "z", b"2000" + VALUE)) == (b"2999" + VALUE, 2001)
    assert ask("SPOP", "s") is not None
    assert ask("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", "x", ">")[0][1][0][0] == b"1501-0"
    assert paged.residents.bytes < 400_000, "all five would take 4 MB"


def test_memory_stays_within_the_budget_while_all_is_read(paged):
    paged.residents.cache.bytes_max = 200_000
    fill(paged)
    while paged.residents.end_turn():
        pass
    assert sorted(scanned(paged, "SSCAN", "s", "COUNT", 500)) == sorted(name + VALUE for name in NAMES)
    assert paged.keys.shared.on_the_spot(lambda: paged.keys.collection(b"l", List).find(b"none")) == []
    assert 0 < paged.residents.bytes < 300_000, "also within one command"


def test_a_command_that_would_not_fit_in_memory_is_refused(paged):
    fill(paged)
    paged.residents.cache.whole_bytes_max = 100_000
    for command in ("HGETALL h", "SORT l", "ZRANGE z 0 -1", "XRANGE x - +", "COPY s other"):
        assert "does not fit in memory" in str(paged.run(*command.split())), command
    assert len(paged.run("LRANGE", "l", 0, 99)) == 100
    assert len(scanned(paged, "HSCAN", "h", "COUNT", 100)) == 6000


def test_memory_usage_follows_the_items(paged):
    fill(paged)
    paged.restart()
    assert all(300_000 < paged.run("MEMORY", "USAGE", key) < 500_000 for key in "hslx")
    paged.run("LTRIM", "l", 0, 299)
    assert 30_000 < paged.run("MEMORY", "USAGE", "l") < 50_000


def test_a_scan_shows_all_that_stays_whatever_is_written_meanwhile(paged):
    paged.run("SADD", "s", *NAMES)
    draw, cursor, found, gone = random.Random(1), None, [], set()
    while cursor != b"0":
        cursor, some = paged.run("SSCAN", "s", cursor or 0, "COUNT", 200)
        assert not gone & set(some)
        found += some
        gone.add(removed := draw.choice(NAMES))
        paged.run("SREM", "s", removed)
        paged.run("SADD", "s", b"new%d" % draw.randrange(10_000))
    assert set(NAMES) - gone <= set(found) and len(set(found)) == len(found)


def test_a_directory_that_was_not_saved_is_rebuilt(paged, tiny_pages):
    paged.run("RPUSH", "l", *NAMES[:100])
    value = paged.keys.collection(b"l", List)
    for _ in range(30):
        value.pop(True)
    paged.keys.keep(b"l", value)
    paged.restart()                        # in the middle of the turn
    assert (paged.run("LLEN", "l"), paged.run("LINDEX", "l", 40)) == (70, b"70")
    paged.restart()
    assert paged.run("LRANGE", "l", 0, -1) == NAMES[30:100]


@pytest.mark.parametrize("section", [b"i", b"d"])
def test_lost_records_are_an_error_once_and_then_counted_again(paged, tiny_pages, section):
    paged.run("RPUSH", "l", *NAMES[:100])
    keys = [record.key for record in paged.rig.engine.scan(b"\x80", b"\xc0")]
    paged.rig.engine.delete([key for key in keys if key[16:17] == section][5])
    paged.restart()
    assert str(paged.run("LRANGE", "l", 0, -1)).startswith("IOERR items of this collection are missing")
    assert paged.run("LRANGE", "l", 0, -1) == [one for one in NAMES[:100] if (section, one) != (b"i", b"5")]


def test_a_queue_leaves_no_records_of_what_it_has_delivered(paged, tiny_pages):
    paged.run("RPUSH", "l", *NAMES[:20])
    for _ in range(30):
        paged.run("RPUSH", "l", *NAMES[:20])
        paged.run("LPOP", "l", 20)
    assert paged.record_count() < 40


def test_changes_that_were_not_kept_are_taken_back(paged):
    paged.run("HSET", "h", *[word for name in NAMES[:300] for word in (name, VALUE)])
    value = paged.keys.shared.on_the_spot(paged.keys.collection, b"h", Hash)
    value.remove(b"1")
    value.set(b"new", b"1")
    assert (paged.run("HLEN", "h"), paged.run("HMGET", "h", "1", "new")) == (300, [VALUE, None])


def test_watch_sees_changes_and_not_evictions(paged):
    paged.run("HSET", "h", "a", "1", "b", "2")
    other = paged.rig.new_client()
    for change, expected in (("HGET h a", [b"PONG"]), ("HSET h a 3", None), ("HGET h a", [b"PONG"])):
        paged.run("WATCH", "h")
        other.run(*change.split())
        assert len(paged.residents) == 0
        assert [paged.run(word) for word in ("MULTI", "PING", "EXEC")][-1] == expected


@pytest.mark.parametrize("removal", [("PING",), ("XTRIM", "x", "MAXLEN", 0), ("XDEL", "x", 3000)])
def test_a_stream_knows_what_was_added_although_xadd_does_not_store_that(paged, removal):
    fill(paged)
    paged.restart()
    paged.run(*removal)
    paged.run("COPY", "x", "y")
    paged.restart()
    for key in "x", "y":
        told = paged.run("XINFO", "STREAM", key)
        told = told if isinstance(told, dict) else dict(zip(told[::2], told[1::2], strict=True))
        assert (told[b"entries-added"], told[b"last-generated-id"]) == (3000, b"3000-0")


def test_a_few_members_by_score_are_read_without_their_segments(paged):
    fill(paged)
    paged.run("ZREMRANGEBYSCORE", "z", 1000, 1999)
    paged.make_cold()
    paged.residents.cache.bytes_max = 300_000
    kept = [*range(1000), *range(2000, 3000)]
    for least in range(400, 3010, 7):
        assert paged.run("ZRANGEBYSCORE", "z", least, "+inf", "LIMIT", 0, 10) == [
            NAMES[score] + VALUE for score in kept if score >= least][:10]
    assert paged.residents.bytes < 20_000
