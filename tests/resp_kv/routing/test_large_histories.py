"""Random commands on three large keys, with renames, copies and mass removals, between repairs and purges.

    SEEDS=500 pytest tests/resp_kv/routing/test_large_histories.py
"""

import os
import random
from itertools import count

import pytest

from cluster.atomic import large
from tests.resp_kv.large import forget, purge, repair
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import Rig, encode
from tests.resp_kv.routing.test_two_sides import cut
from tests.resp_kv.routing.test_whole_databases import nodes

__all__ = ["nodes"]

SEEDS = range(int(os.environ.get("SEEDS", 4)))
TAGGED, UNTAGGED = ("{k}a", "{k}b", "{k}c"), ("a", "bb", "c")
ANY_TYPE = [*["RENAME KEY OTHER"] * 6, "RENAMENX KEY OTHER", "COPY KEY OTHER REPLACE", "DEL KEY", "DEL KEY",
            "SET KEY text", "EXPIRE KEY 15", "EXPIRE KEY 1000", "PERSIST KEY"]
WRITES = {
    "hash": [*["HSET KEY PAIRS"] * 4, "HDEL KEY MANY", "HINCRBY KEY ONE 3", "HEXPIRE KEY 15 FIELDS 1 ONE",
             "HEXPIRE KEY 40 FIELDS SIZE MANY", "HPERSIST KEY FIELDS SIZE MANY"],
    "set": [*["SADD KEY MANY"] * 4, "SREM KEY MANY", "SUNIONSTORE OTHER KEY", "RPUSH KEY MANY"],
    "sorted set": [*["ZADD KEY PAIRS"] * 4, "ZREM KEY MANY", "ZINCRBY KEY 3 ONE", "ZREMRANGEBYRANK KEY 0 70",
                   "ZPOPMAX KEY 65", "ZUNIONSTORE OTHER 2 KEY OTHER"],
    "list": ["RPUSH KEY MANY", "RPUSH KEY MANY", "LPUSH KEY MANY", "LTRIM KEY 70 -1", "LPOP KEY 65",
             "LMOVE KEY OTHER LEFT RIGHT", "LSET KEY 5 x", "LREM KEY 0 ONE", "LINSERT KEY BEFORE ONE y"],
    "stream": [*["EVAL FILL 1 KEY NEXT"] * 4, "XGROUP CREATE KEY g 0", "XGROUP CREATE KEY g 0",
               "XREADGROUP GROUP g c COUNT 70 STREAMS KEY >", "XREADGROUP GROUP g d COUNT 3 STREAMS KEY >",
               "XTRIM KEY MAXLEN 0", "XTRIM KEY MAXLEN 10", "XGROUP DESTROY KEY g",
               "XGROUP DELCONSUMER KEY g c"]}
FIELDS = " ".join(map(str, range(0, 320, 4)))
READS = {"hash": ["HLEN KEY", f"HMGET KEY {FIELDS}", f"HEXPIRETIME KEY FIELDS 80 {FIELDS}"],
         "set": ["SORT_RO KEY", "TYPE KEY"], "sorted set": ["ZRANGE KEY 0 -1 WITHSCORES"],
         "list": ["LRANGE KEY 0 -1"], "stream": ["XRANGE KEY - +", "XPENDING KEY g", "XINFO GROUPS KEY"]}
FILL = "for i = 1, 90 do redis.call('XADD', KEYS[1], ARGV[1] .. '-' .. i, 'field', 'value') end"


@pytest.fixture(autouse=True)
def short_is_long(monkeypatch):
    monkeypatch.setattr(large, "COPIED_ITEMS_MAX", 50)


def drawn(draw, lines, keys, numbers):
    """Return the words of one of these lines."""
    (key, other), first = draw.sample(keys, 2), draw.randrange(200)
    many = range(first, first + draw.choice((2, 120, 120)))
    meanings = {"KEY": [key], "OTHER": [other], "ONE": [first], "MANY": many, "SIZE": [len(many)],
                "PAIRS": [n for n in many for _ in range(2)], "FILL": [FILL], "NEXT": [next(numbers)]}
    return [str(one) for word in draw.choice(lines).split() for one in meanings.get(word, [word])]


def let_time_pass(nodes, draw):
    if draw.random() < 0.2:
        repair(nodes, draw.randrange(1, 4))
    if draw.random() < 0.3:
        purge(draw.sample(list(nodes), 2))
    if draw.random() < 0.3:
        forget(nodes, draw.randrange(3))


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("kind", WRITES)
@pytest.mark.parametrize("seed", SEEDS)
def test_a_cluster_gives_what_one_node_gives(nodes, tmp_path, monkeypatch, seed, kind):
    draw, single, numbers = random.Random(seed), Rig(tmp_path / "single"), count(1)
    keys, lines = UNTAGGED if seed % 2 else TAGGED, ANY_TYPE + 2 * WRITES[kind]
    reads = [line.replace("KEY", key).split() for key in keys for line in READS[kind] + ["EXPIRETIME KEY"]]
    monkeypatch.setattr(large, "REMOVED_ITEMS_MAX", 60 if seed % 3 else 10_000)
    monkeypatch.setattr(large, "REMOVED_BYTES_MAX", 5000)
    for client in single, *nodes.clients:
        client.run("SELECT", seed % 2)

    def compare(client, batch):
        single.clock.now_ms = single.node.now_ms = nodes[0].clock.now_ms
        expected = [single.run(*words) for words in batch]
        assert str(parsed(client.raw(b"".join(encode(*words) for words in batch)))) == str(expected)

    for _ in range(50):
        batch = [drawn(draw, lines, keys, numbers) for _ in range(draw.choice((1, 2, 4)))]
        if is_away := draw.random() < 0.1:
            nodes.lose(2)
            nodes.clients[0].run_patiently("INCR", "{k}leases")
        clients = nodes.clients[:3 - is_away]
        compare(draw.choice(clients), [["MULTI"], *batch, ["EXEC"]] if draw.random() < 0.45 else batch)
        compare(draw.choice(clients), reads)
        nodes.up(2)
        let_time_pass(nodes, draw)
    nodes.lose(0)
    nodes.clients[2].run_patiently("INCR", "{k}leases")
    compare(nodes.clients[2], reads)
    single.close()


@pytest.mark.parametrize("seed", SEEDS)
def test_after_a_split_no_keys_share_items_and_purging_changes_nothing(nodes, seed):
    draw, numbers = random.Random(seed), count(1000)
    lines = [*["RENAME KEY OTHER"] * 4, *["SADD KEY MANY"] * 3, "SADD KEY NEXT", "DEL KEY", "SET KEY text"]

    def write(client, times):
        for _ in range(times):
            nodes.pass_ms(2)
            client.run_patiently(*drawn(draw, lines, TAGGED, numbers))

    def members():
        for node in nodes:
            forget(nodes, node.number)
        replies = [nodes.clients[0].run_patiently("SMEMBERS", key) for key in TAGGED]
        return [set(reply) if isinstance(reply, list) else None for reply in replies]

    for _ in range(3):
        write(nodes.clients[0], draw.randrange(2, 7))
        let_time_pass(nodes, draw)
        with cut(nodes) as sides:
            for client in sides * 2:
                write(client, draw.randrange(3))
        for client in sides:
            client.run("KV.CONSISTENCY", "READ", "QUORUM", "WRITE", "QUORUM")
        write(nodes.clients[0], draw.randrange(3))
        repair(nodes)
        expected = members()
        repair(nodes, 4)
        purge(nodes)
        for key, held in zip(TAGGED, expected, strict=True):
            if held:
                held.add(mark := b"%d" % next(numbers))
                nodes.clients[0].run("SADD", key, mark)
        assert members() == expected
