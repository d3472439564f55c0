"""Paged collections give the replies of collections in memory, whatever is cached, cold or restarted."""

import random

import pytest

from tests.resp_kv.paged import PagedNode, tiny_pages
from tests.resp_kv.rig import encode

__all__ = ["tiny_pages"]
LONG = b"n" * 500                  # longer than a record's key holds


def name(draw):
    number = draw.randrange(150)
    return LONG + b"%d" % number if number % 10 == 0 else b"%d" % number


def index(draw):
    return draw.randrange(-60, 60)


def list_command(draw):
    return draw.choice([
        *[(push, "k", *[name(draw) for _ in range(draw.randrange(1, 9))]) for push in ("LPUSH", "RPUSH")],
        ("LPOP", "k"), ("RPOP", "k"), ("LPOP", "k", 3), ("RPOP", "k", 3), ("LINDEX", "k", index(draw)),
        ("LSET", "k", index(draw), name(draw)), ("LINSERT", "k", "AFTER", name(draw), name(draw)),
        ("LREM", "k", draw.randrange(-2, 3), name(draw)), ("LRANGE", "k", index(draw), index(draw)),
        ("LPOS", "k", name(draw), "RANK", -1, "COUNT", 0), ("LMOVE", "k", "k", "LEFT", "RIGHT"),
        ("LTRIM", "k", draw.randrange(3), -1 - draw.randrange(3)), ("LLEN", "k")])


def sorted_set_command(draw, scores=20):
    low, high = sorted([draw.randrange(-scores, scores + 1), draw.randrange(-scores, scores + 1)])
    return draw.choice([
        ("ZADD", "k", *[word for _ in range(8) for word in (draw.randint(-scores, scores), name(draw))]),
        ("ZADD", "k", low, name(draw)), ("ZINCRBY", "k", high, name(draw)), ("ZREM", "k", name(draw)),
        ("ZPOPMIN", "k"), ("ZPOPMAX", "k", 2), ("ZRANK", "k", name(draw)), ("ZSCORE", "k", name(draw)),
        ("ZRANGE", "k", index(draw), index(draw), "REV", "WITHSCORES"), ("ZCOUNT", "k", f"({low}", high),
        ("ZRANGEBYSCORE", "k", low, high, "LIMIT", 2, 9), ("ZREMRANGEBYRANK", "k", low, low + 1),
        ("ZLEXCOUNT", "k", b"[" + name(draw), "+"), ("ZCARD", "k")])


def hash_command(draw):
    return draw.choice([
        ("HSET", "k", name(draw), name(draw), name(draw), name(draw)), ("HSET", "k", name(draw), name(draw)),
        ("HDEL", "k", name(draw), name(draw)), ("HGET", "k", name(draw)), ("HLEN", "k"),
        ("HINCRBY", "k", name(draw), 1), ("HMGET", "k", name(draw), name(draw))])


def stream_command(draw):
    id = f"1-{draw.randrange(150)}"
    return draw.choice([
        *[("XADD", "k", "1-*", "f", name(draw))] * 6, ("XADD", "k", "MAXLEN", 70, "1-*", "f", "v"),
        ("XDEL", "k", id), ("XRANGE", "k", id, "+", "COUNT", 7), ("XREVRANGE", "k", id, "-", "COUNT", 7),
        ("XGROUP", "CREATE", "k", "g", 0),
        ("XREADGROUP", "GROUP", "g", name(draw), "COUNT", 2, "STREAMS", "k", ">"),
        ("XACK", "k", "g", id), ("XAUTOCLAIM", "k", "g", "c", 0, id, "COUNT", 2), ("XLEN", "k"),
        ("XPENDING", "k", "g"), ("XINFO", "STREAM", "k")])


TYPES = {
    "list": (list_command, ("LRANGE", "k", 0, -1)),
    "sorted set": (sorted_set_command, ("ZRANGE", "k", 0, -1, "WITHSCORES")),
    "equal scores": (lambda draw: sorted_set_command(draw, 0), ("ZRANGE", "k", 0, -1)),
    "hash": (hash_command, ("EVAL", "local t = redis.call('HKEYS', KEYS[1]) table.sort(t) return t", 1, "k")),
    "stream": (stream_command, ("XINFO", "STREAM", "k", "FULL", "COUNT", 0)),
}


def compare(tmp_path, kind, cache_bytes, seed, steps):
    draw, (command, everything) = random.Random(seed), TYPES[kind]
    packed, paged = PagedNode(tmp_path / "packed", 0, 1 << 30), PagedNode(tmp_path / "paged", cache_bytes)
    packed.keys.shared.packed_bytes_max = 1 << 30
    for step in range(steps):
        commands = [command(draw) for _ in range(draw.choice([1, 1, 8]))]
        commands += [everything] if step % 10 == 0 else []
        commands += [("RENAME", "k", "o"), ("COPY", "o", "k")] if step % 40 == 39 else []
        request = b"".join(encode(*words) for words in commands)
        assert paged.rig.raw(request) == packed.rig.raw(request), (seed, step, commands)
        if draw.random() < 0.06:
            draw.choice([paged.restart, paged.make_cold, paged.rig.flush_to_tables])()
    assert paged.record_count() > 20
    for node in packed, paged:
        node.rig.close()


@pytest.mark.sampled
@pytest.mark.parametrize("cache_bytes", [0, 60_000])
@pytest.mark.parametrize("kind", TYPES)
def test_random_commands(tmp_path, tiny_pages, kind, cache_bytes):
    compare(tmp_path, kind, cache_bytes, cache_bytes, 120)


@pytest.mark.long
@pytest.mark.parametrize("cache_bytes", [0, 60_000, 1 << 30])
@pytest.mark.parametrize("kind", TYPES)
def test_many_random_commands(tmp_path, tiny_pages, kind, cache_bytes):
    compare(tmp_path, kind, cache_bytes, cache_bytes + 1, 1000)


@pytest.mark.slow
def test_short_ranges_by_score_of_a_set_larger_than_the_cache(tmp_path):
    draw = random.Random(0)
    packed, paged = PagedNode(tmp_path / "packed", 0, 1 << 30), PagedNode(tmp_path / "paged", 100_000)
    packed.keys.shared.packed_bytes_max = 1 << 30
    pairs = [word for at in range(3000) for word in (at // 3, LONG * (at > 2500) + b"%d" % at)]
    for node in packed, paged:
        node.run("ZADD", "k", *pairs)
    paged.make_cold()
    assert paged.run("ZRANGEBYSCORE", "k", 400, "+inf", "LIMIT", 1, 2) == [b"1201", b"1202"]
    assert paged.residents.bytes < 20_000, "no segment was loaded"
    for _ in range(300):
        low, side = draw.randrange(-5, 1005), draw.choice(["", "("])
        words = draw.choice([
            *[("ZRANGEBYSCORE", "k", f"{side}{low}", f"{draw.choice(['', '('])}{low + draw.randrange(-1, 9)}",
               "WITHSCORES", "LIMIT", draw.randrange(4), draw.randrange(12))] * 4,
            ("ZRANGEBYSCORE", "k", low, "+inf", "LIMIT", 2**63 - 1, 2**63 - 1),
            ("ZINCRBY", "k", 1, low), ("ZREM", "k", low)])
        assert paged.run(*words) == packed.run(*words), words
    for node in packed, paged:
        node.rig.close()
