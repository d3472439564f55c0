"""Collections that are too large for their head, on three nodes: from any of them, against plain Python
values."""

import random

import pytest

from cluster.atomic import large
from cluster.placement.keys import stored_key, unit_of
from tests.resp_kv.large import forget, indexes, items_start, items_there, purge, repair, small
from tests.resp_kv.replicated import nodes
from tests.resp_kv.rig import ReplyError
from tests.sizes import seeds

__all__ = ["nodes", "small"]


def test_a_long_list(nodes):
    first, other = nodes.clients[0], nodes.clients[1]
    for at in range(0, 1000, 100):
        assert nodes.clients[at // 100 % 3].run("RPUSH", "l", *range(at, at + 100)) == at + 100
    assert other.run("LLEN", "l") == 1000 and other.run("LRANGE", "l", 500, 502) == [b"500", b"501", b"502"]
    assert first.run("LPUSH", "l", "x") == 1001 and other.run("LPOP", "l") == b"x"
    assert other.run("RPOP", "l") == b"999" and first.run("LINDEX", "l", 7) == b"7"
    assert first.run("LREM", "l", 0, 7) == 1
    assert nodes.clients[2].run("LPOP", "l", 998) == [b"%d" % at for at in range(999) if at != 7]
    assert first.run("EXISTS", "l") == other.run("LLEN", "l") == 0
    repair(nodes, 2)
    purge(nodes)
    assert [items_there(nodes, number, b"l") for number in range(3)] == [0] * 3
    assert other.run("RPUSH", "l", "again") == 1 and first.run("LRANGE", "l", 0, -1) == [b"again"]


def test_nobody_takes_items_for_keys(nodes):
    client = nodes.clients[0]
    client.run("SADD", "s", *range(500))
    assert items_there(nodes, 1, b"s") == 500
    assert client.run("KEYS", "*") == [b"s"] and client.run("DBSIZE") == 1
    assert client.run("SCAN", "0", "COUNT", "1000")[1] == [b"s"] and client.run("TYPE", "s") == b"set"
    stored = stored_key(0, b"s")
    assert unit_of(items_start(b"s")) == unit_of(stored)
    assert client.run("FLUSHALL") == b"OK"
    assert [items_there(nodes, number, b"s") for number in range(3)] == [0] * 3
    client.run("SADD", "s", *range(1000, 1400))
    assert client.run("SCARD", "s") == 400


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["hash", "set", "zset", "list", "stream"])
def test_all_types(nodes, kind):
    client, other = nodes.clients[1], nodes.clients[2]
    names = [b"%03d" % i for i in range(300)]
    if kind == "stream":
        for i in range(1, 300):
            assert client.run("XADD", "k", f"{i}-1", "f", "v" * 9) == b"%d-1" % i
        assert other.run("XLEN", "k") == 299 and other.run("XRANGE", "k", "200", "200") == [
            [b"200-1", [b"f", b"v" * 9]]]
        assert other.run("XTRIM", "k", "MAXLEN", "3") == 296 and client.run("XLEN", "k") == 3
        assert "ERR The ID specified in XADD is equal" in str(other.run("XADD", "k", "7-1", "f", "v"))
        return
    add = {"hash": ["HSET", *[w for name in names for w in (name, name)]], "set": ["SADD", *names],
           "zset": ["ZADD", *[w for name in names for w in (name, name)]], "list": ["RPUSH", *names]}[kind]
    assert client.run(add[0], "k", *add[1:]) == 300
    assert other.run({"hash": "HLEN", "set": "SCARD", "zset": "ZCARD", "list": "LLEN"}[kind], "k") == 300
    if kind == "hash":
        assert other.run("HGET", "k", "107") == b"107" and other.run("HINCRBY", "k", "107", 1) == 108
        assert dict(zip(*[iter(client.run("HGETALL", "k"))] * 2))[b"107"] == b"108"
    if kind == "zset":
        assert other.run("ZRANK", "k", "250") == 250 and other.run("ZPOPMAX", "k") == [b"299", b"299"]
    assert client.run("RENAME", "k", "{k}n") == b"OK"
    assert client.run("EXISTS", "k") == 0 and other.run("COPY", "{k}n", "{k}m") == 1
    dumped = other.run("DUMP", "{k}m")
    assert client.run("RESTORE", "r", 0, dumped) == b"OK" and client.run("DUMP", "r") == dumped


def test_deadlines(nodes):
    client, other = nodes.clients[0], nodes.clients[1]
    client.run("SADD", "s", *range(300))
    assert client.run("EXPIRE", "s", 100) == 1
    client.run("SADD", "s", *range(300, 600))
    client.run("SADD", "few", "a")
    client.run("EXPIRE", "few", 100)
    client.run("SADD", "few", *range(300))
    assert 0 < other.run("TTL", "few") <= 100
    assert 0 < other.run("TTL", "s") <= 100 and other.run("PERSIST", "s") == 1 and other.run("TTL", "s") == -1
    client.run("PEXPIRE", "s", 50)
    nodes.pass_ms(60)
    assert other.run("EXISTS", "s") == 0 and other.run("SADD", "s", "a") == 1
    assert client.run("SMEMBERS", "s") == [b"a"]
    assert client.run("TTL", "s") == -1


def test_what_a_plain_set_has_covered_never_returns(nodes):
    client = nodes.clients[0]
    client.run("SADD", "k", *range(300))
    assert client.run("SET", "k", "text") == b"OK" and client.run("GET", "k") == b"text"
    assert client.run("DEL", "k") == 1
    client.run("SADD", "k", "a")
    assert nodes.clients[1].run("SMEMBERS", "k") == [b"a"]
    client.run("SADD", "k", *range(1000, 1300))
    assert nodes.clients[1].run("SCARD", "k") == 301


def test_in_transactions_and_scripts(nodes):
    client = nodes.clients[1]
    many = "SADD {t}s " + " ".join(map(str, range(300)))
    others = "SCARD {t}s", "SREM {t}s 1 2", "SCARD {t}s", "DEL {t}s", "SADD {t}s a", "SMEMBERS {t}s", "EXEC"
    assert client.pipeline("MULTI", many, *others)[-1] == [300, 300, 2, 298, 1, 1, [b"a"]]
    script = """
    for i = 1, 300 do redis.call('rpush', KEYS[1], i) end
    redis.call('lpop', KEYS[1]) redis.call('get', KEYS[2])
    return redis.call('llen', KEYS[1])
    """
    assert client.run("EVAL", script, 2, "{t}l", "{t}x") == 299
    assert client.run("EVAL", script, 2, "{t}l", "{t}x") == 598
    assert nodes.clients[0].run("LRANGE", "{t}l", 0, 1) == [b"3", b"4"]


def test_a_command_costs_one_read_of_the_head(nodes):
    client = nodes.clients[1]
    client.run("RPUSH", "l", *range(1000))
    client.run("RPUSH", "l", "x")
    nodes.delivered.clear()
    client.run("RPUSH", "l", "y")
    assert [kind for _, _, kind in nodes.delivered].count("R") <= 2
    nodes.delivered.clear()
    assert client.run("LLEN", "l") == 1002 and len(nodes.delivered) < 10
    residents = indexes(nodes, 0).residents
    assert residents.bytes > 0
    residents.cache.bytes_max = 0
    client.run("RPUSH", "l", "z")
    while residents.end_turn():
        pass
    assert len(residents) == residents.bytes == 0
    assert client.run("LLEN", "l") == 1003


def test_another_node_takes_over_and_gives_back(nodes):
    client = nodes.clients[2]
    client.run("SADD", "s", *range(300))
    nodes.lose(0)
    assert client.run_patiently("SADD", "s", *range(250, 400)) == 100 and client.run("SREM", "s", "1") == 1
    nodes.up(0)
    nodes.pass_ms(2000)
    assert client.run("SCARD", "s") == 399 and nodes.clients[0].run("SISMEMBER", "s", "399") == 1
    assert nodes.clients[0].run("SISMEMBER", "s", "1") == 0


def test_a_read_at_all_finds_what_a_single_replica_has(nodes):
    """Later heads include that of the missed write, so an equal head does not tell."""
    first, other = nodes.clients[0], nodes.clients[1]
    first.run("SADD", "s", *range(300))
    first.run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    nodes.down(1, 2, seen_by=[0])
    assert first.run("SADD", "s", "missed") == 1
    nodes.up(1, 2)
    assert first.run("SADD", "s", "later") == 1
    nodes.lose(0)
    assert other.run_patiently("SCARD", "s") == 301
    nodes.up(0)
    other.run("KV.CONSISTENCY", "READ", "ALL", "WRITE", "ALL")
    assert other.run_patiently("SCARD", "s") == 302


def test_both_sides_of_a_cut_add(nodes):
    """At level ONE each side goes on; afterwards all is there."""
    for client in nodes.clients:
        client.run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    nodes.clients[0].run("SADD", "s", *range(100))
    nodes.down(2)
    nodes.clients[0].run("SADD", "s", *range(100, 200))
    nodes.clients[2].run("SADD", "s", *range(200, 300))
    nodes.up(2)
    for number in (0, 1):
        nodes[2].coordinator.set_alive(number, True)
    for client in nodes.clients:
        client.run("KV.CONSISTENCY", "READ", "ALL", "WRITE", "ALL")
    assert nodes.clients[1].run("SCARD", "s") == 300
    assert nodes.clients[0].run("SREM", "s", *range(0, 300, 2)) == 150
    left = nodes.clients[2].run("SMEMBERS", "s")
    assert sorted(map(int, left)) == list(range(1, 300, 2))


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(4))
def test_any_history_shows_the_same_as_a_dictionary(nodes, seed):
    rng, twin = random.Random(seed), {}
    for step in range(500):
        client, kind = nodes.clients[rng.randrange(3)], rng.random()
        some = [b"%d" % rng.randrange(120) for _ in range(rng.randint(1, 12))]
        if kind < 0.5:
            pairs = {name: b"%d" % step for name in some}
            words = [word for pair in pairs.items() for word in pair]
            assert client.run("HSET", "h", *words) == len(pairs.keys() - twin)
            twin.update(pairs)
        elif kind < 0.8:
            assert client.run("HDEL", "h", *some) == len(twin.keys() & set(some))
            twin = {name: value for name, value in twin.items() if name not in some}
        elif kind < 0.9:
            assert client.run("HMGET", "h", *some) == [twin.get(name) for name in some]
        elif kind < 0.97:
            pairs = client.run("HGETALL", "h")
            assert dict(zip(pairs[::2], pairs[1::2], strict=True)) == twin
        elif kind < 0.98:
            forget(nodes, 0)
        elif kind < 0.99:
            client.run(*rng.choice([("DEL", "h"), ("FLUSHALL",), ("SET", "h", "x")]))
            client.run("DEL", "h")
            twin = {}
        assert client.run("EXISTS", "h") == bool(twin)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(4))
def test_any_history_of_a_queue(nodes, seed):
    """It grows out of its head while values go at both ends."""
    rng, twin, count = random.Random(seed), [], 0
    for _ in range(400):
        client, kind, some = nodes.clients[rng.randrange(3)], rng.random(), rng.randint(1, 12)
        if kind < 0.55:
            values = list(range(count, count + some))
            count += some
            assert client.run("RPUSH" if kind < 0.45 else "LPUSH", "l", *values) == len(twin) + some
            twin = twin + values if kind < 0.45 else values[::-1] + twin
        elif kind < 0.97:
            left = rng.random() < 0.7
            expected = [twin.pop(0 if left else -1) for _ in range(min(some, len(twin)))]
            assert list(map(int, client.run("LPOP" if left else "RPOP", "l", some) or [])) == expected
        else:
            forget(nodes, 0)
            assert list(map(int, client.run("LRANGE", "l", 0, -1))) == twin


def test_one_command_has_an_end(nodes, monkeypatch):
    monkeypatch.setattr(large, "COMMAND_BYTES_MAX", 2000)
    client = nodes.clients[0]
    client.run("SADD", "s", *range(300))
    refused = client.run("SADD", "s", *[b"%d" % i + b"x" * 90 for i in range(300)])
    assert isinstance(refused, ReplyError) and "nothing was stored" in str(refused)
    assert client.run("SCARD", "s") == 300


def test_field_deadlines_hold_where_a_large_collection_of_another_type_was(nodes, small):
    client = nodes.clients[1]
    client.run("SADD", "k", *range(200))
    repair(nodes, 2)
    client.run("DEL", "k")
    assert client.run("HSETEX", "k", "PX", 100, "FIELDS", 1, "f", "v") == 1
    assert (client.run("HGETALL", "k"), client.run("HPTTL", "k", "FIELDS", 1, "f")) == ([b"f", b"v"], [100])
    nodes.pass_ms(100)
    assert client.run("EXISTS", "k") == 0
