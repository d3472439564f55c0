"""Hashes, sets, sorted sets and lists on three replicas: from any node, over a cut, and after it."""

import random

import pytest

from tests.resp_kv.replicated import nodes
from tests.resp_kv.rig import ReplyError
from tests.sizes import seeds

__all__ = ["nodes"]
KINDS = {"HSET h f v": "h", "SADD s a": "s", "ZADD z 1 a": "z", "RPUSH l a": "l", "XADD x * f v": "x"}


def test_every_node_has_every_type(nodes):
    first, second, third = nodes.clients
    assert first.run("HSET", "h", "a", "1", "b", "2") == 2
    assert second.run("HSET", "h", "b", "3", "c", "4") == 1
    assert third.run("HGETALL", "h") == [b"a", b"1", b"b", b"3", b"c", b"4"]
    assert first.run("RPUSH", "l", "1", "2") == 2
    assert second.run("LPUSH", "l", "0") == 3
    assert third.run("LPOP", "l") == b"0" and first.run("LRANGE", "l", "0", "-1") == [b"1", b"2"]
    assert second.run("ZADD", "z", "2", "b", "1", "a") == 2
    assert third.run("ZPOPMIN", "z") == [b"a", b"1"] and first.run("ZCARD", "z") == 1
    assert [first.run("TYPE", key) for key in "hlz"] == [b"hash", b"list", b"zset"]


def test_types_are_kept_apart(nodes):
    client = nodes.clients[1]
    client.run("SADD", "s", "a")
    for words in (["GET", "s"], ["INCR", "s"], ["HGET", "s", "a"], ["KV.GET", "s"], ["LPUSH", "s", "1"]):
        assert str(client.run(*words)).startswith("WRONGTYPE"), words
    assert client.run("MGET", "s") == [None]
    assert client.run("SET", "s", "1") == b"OK" and client.run("GET", "s") == b"1"
    assert str(client.run("SADD", "s", "a")).startswith("WRONGTYPE")
    assert client.run("DEL", "s") == 1 and client.run("SADD", "s", "b") == 1
    assert nodes.clients[2].run("SMEMBERS", "s") == [b"b"]


def test_deletes_and_deadlines(nodes):
    client = nodes.clients[1]
    for words, key in KINDS.items():
        client.run(*words.split())
        assert client.run("PEXPIRE", key, "50") == 1 and client.run("PTTL", key) == 50
        client.run(*words.replace(" a", " b").replace(" f v", " g w").split())
        assert client.run("PTTL", key) == 50
    nodes.pass_ms(50)
    assert client.run("EXISTS", *KINDS.values()) == 0
    for words, key in KINDS.items():
        client.run(*words.split())
        assert client.run("TTL", key) == -1
        assert client.run("DEL", key) == 1 and client.run("EXISTS", key) == 0


@pytest.mark.parametrize("first, second, gone", [
    ("HSET c a 1", "HSET c b 1", "HDEL c a"), ("SADD c a", "SADD c b", "SREM c a"),
    ("ZADD c 1 a", "ZADD c 2 b", "ZREM c a"), ("XADD c 1-1 a 1", "XADD c 2-1 a 1", "XDEL c 1-1"),
    ("LPUSH c a", "LPUSH c b", "RPOP c"), ("RPUSH c a", "RPUSH c b", "LTRIM c 1 -1"),
    ("RPUSH c a", "RPUSH c b", "LSET c 0 d"), ("LPUSH c a", "LPUSH c b", "LREM c 0 a")])
def test_a_deadline_outlives_the_first_items(nodes, first, second, gone):
    client = nodes.clients[1]
    for words in (first, "PEXPIRE c 50", second, gone):
        client.run(*words.split())
    assert client.run("PTTL", "c") == 50
    nodes.pass_ms(50)
    assert client.run("EXISTS", "c") == 0


def test_copies_new_names_and_stores(nodes):
    client = nodes.clients[2]
    client.run("SADD", "{s}1", "a", "b")
    client.run("SADD", "{s}2", "b", "c")
    assert client.run("SINTERSTORE", "{s}3", "{s}1", "{s}2") == 1
    assert client.run("RENAME", "{s}3", "{s}4") == b"OK"
    assert client.run("COPY", "{s}4", "{s}1", "REPLACE") == 1
    assert client.run("SMEMBERS", "{s}1") == [b"b"] and client.run("EXISTS", "{s}3") == 0


def test_transactions(nodes):
    client = nodes.clients[1]
    assert client.pipeline("MULTI", "HSET {a}h f 1", "HINCRBY {a}h f 2", "RPUSH {a}l x", "EXEC")[-1] == [
        1, 3, 1]
    assert client.run("WATCH", "{a}h") == b"OK"
    nodes.clients[0].run("HSET", "{a}h", "f", "9")
    assert client.pipeline("MULTI", "HSET {a}h f 1", "EXEC")[-1] is None


def test_more_than_a_head_takes(nodes):
    """(What happens then is in test_large_collections.py.)"""
    client = nodes.clients[0]
    for number in range(20):
        assert client.run("HSET", "h", str(number), "x" * 8000) == 1
    assert nodes.clients[1].run("HLEN", "h") == 20


def test_both_sides_of_a_cut_are_there_afterwards(nodes):
    near, far = nodes.clients[0], nodes.clients[2]
    near.run("HSET", "h", "a", "1", "b", "1", "c", "1")
    near.run("RPUSH", "l", "1")
    for client in (near, far):
        client.run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    nodes.down(2, seen_by=[0, 1])
    nodes.down(0, 1, seen_by=[2])
    assert near.run("HSET", "h", "a", "near", "x", "near") == 1
    assert near.run("HDEL", "h", "b", "c") == 2
    assert far.run("HSET", "h", "b", "far", "y", "far") == 1
    assert near.run("LPOP", "l") == b"1" and near.run("EXISTS", "l") == 0
    assert far.run("RPUSH", "l", "2") == 2
    nodes.up(0, 1, 2)
    for client in (near, far):
        client.run("KV.CONSISTENCY", "READ", "ALL")
        assert client.run("HGETALL", "h") == [b"a", b"near", b"b", b"far", b"x", b"near", b"y", b"far"] \
            or dict(zip(*[iter(client.run("HGETALL", "h"))] * 2, strict=True)) == {
                b"a": b"near", b"b": b"far", b"x": b"near", b"y": b"far"}
        assert client.run("LRANGE", "l", "0", "-1") == [b"2"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(25, in_ci=5))
def test_nothing_is_lost_and_nothing_returns(nodes, seed):
    """Unique members and values: what was added and not removed is there, what was removed is not."""
    rng, alive, gone, doubtful = random.Random(seed), set(), set(), set()
    for client in nodes.clients:
        client.run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    for number in range(150):
        if rng.random() < 0.1:
            nodes.up(0, 1, 2)
            if rng.random() < 0.6:
                cut = rng.randrange(3)
                others = [node for node in range(3) if node != cut]
                nodes.down(cut, seen_by=others)
                nodes.down(*others, seen_by=[cut])
        nodes.pass_ms(rng.randrange(20))
        client, value, chance = rng.choice(nodes.clients), b"%d" % number, rng.random()
        if chance < 0.6:
            name = rng.choice(("s", "l"))
            reply = client.run("SADD" if name == "s" else "RPUSH", name, value)
            (doubtful if isinstance(reply, ReplyError) else alive).add((name, value))
        elif chance < 0.8:
            value = client.run("LPOP", "l")
            if isinstance(value, bytes):
                gone.add(("l", value))
        else:
            value = client.run("SRANDMEMBER", "s")
            if isinstance(value, bytes) and client.run("SREM", "s", value) == 1:
                gone.add(("s", value))
    nodes.up(0, 1, 2)
    seen = []
    for client in nodes.clients:
        client.run("KV.CONSISTENCY", "READ", "ALL")
        seen.append({("l", value) for value in client.run("LRANGE", "l", "0", "-1")}
                    | {("s", value) for value in client.run("SMEMBERS", "s")})
    assert seen[0] == seen[1] == seen[2]
    assert seen[0] - doubtful == alive - gone - doubtful
