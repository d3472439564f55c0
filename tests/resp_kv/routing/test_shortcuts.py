"""The compiled forms of commands at a leader answer and store what their general handlers do."""

import random

import pytest

from cluster.atomic import view
from cluster.placement.keys import stored_key
from resp_kv.commands import load
from tests.resp_kv.replicated import Replicated

NAMES = "incr decr incrby get set exists expire pexpire pttl hset hget".split() + (
    "hmset hincrby hmget hgetall hlen llen scard zcard hdel srem zrem del zadd zrangebyscore "
    "lpush rpush lpop rpop rpoplpush xadd xtrim".split())
COMMANDS = """
INCR K, DECR K, INCRBY K N, GET K, SET K N, SET K N NX, SET K N nx PX N, SET K N EX N NX, SET K N EX N PX N,
SET K N XX, SET K N EX, EXISTS K, EXISTS K K, EXPIRE K N, PEXPIRE K N, PEXPIRE K N NX, PTTL K, HSET K F N,
HSET K F N F N, HSET K F N F, HGET K F, HDEL K F, HGETALL K, HPEXPIRE K 40 FIELDS 1 F, DEL K, RPUSH K N,
HMSET K F N F N, HMSET K F N F, HINCRBY K F N, HINCRBY K F N, HMGET K F F, HLEN K, LLEN K, SCARD K, ZCARD K,
SREM K F, ZREM K F, DEL K, DEL K K, UNLINK K, ZADD K N F, ZADD K N F, ZADD K NX N F, ZINCRBY K 1 F,
ZRANGEBYSCORE K N N, ZRANGEBYSCORE K N N limit N N, ZRANGEBYSCORE K N N WITHSCORES N N,
LPUSH K N F, LPOP K, RPOP K, RPOP K N, LRANGE K 0 -1, XADD K * F N, XADD K * F, XADD K MAXLEN 2 * F N,
XADD K maxlen ~ N * F N, XADD K MAXLEN N * F N F N, XADD K MAXLEN ~ 1, XADD K N F N, XRANGE K - +,
XTRIM K MAXLEN 1, XTRIM K maxlen ~ N, XTRIM K MAXLEN ~, XTRIM K MAXLEN N N, XTRIM K MINID N, RPOPLPUSH K K
""".replace("\n", " ").strip().split(", ")
WORDS = {"K": ["{t}a", "{t}b"], "F": ["f", "g", "h"],
         "N": ["1", "30", "70", "70", "0", "-5", "007", "x", "-0", "1.5",
               "9223372036854775807", "-9223372036854775808"]}


def history(folder, seed):
    """Return each reply, and the shape of what is stored after each batch."""
    nodes, rng, seen = Replicated(folder), random.Random(seed), []
    for _ in range(300):
        lines = [" ".join(rng.choice(WORDS.get(word, [word])) for word in rng.choice(COMMANDS).split())
                 for _ in range(rng.randint(1, 5))]
        seen.append((lines, repr(nodes.clients[1].pipeline("MULTI", *lines, "EXEC")[-1])))
        for key in WORDS["K"]:
            state = nodes[2].coordinator.replica.known(stored_key(0, key.encode()))
            seen.append([(one.value, one.deadline_ms, one.actor & 1, bool(one.count))
                         for one in state.siblings])
            seen.append(state.head and [(name, item.value, bool(item.count))
                                        for name, item in state.head.parts.get(state.head.tag, {}).items()])
        nodes.pass_ms(rng.choice((0, 20)))
    seen.append([nodes.clients[0].run("INFO", "stats").partition(b"keyspace_hits")[2].split()[:2]])
    nodes.close()
    return seen


@pytest.mark.parametrize("seed, packed_bytes_max", [(0, 16_000), (1, 16_000), (2, 16_000), (3, 1), (4, 1)])
def test_they_agree_with_their_handlers(tmp_path, monkeypatch, seed, packed_bytes_max):
    monkeypatch.setattr(view, "PACKED_BYTES_MAX", packed_bytes_max)
    compiled, calls = history(tmp_path / "compiled", seed), []
    for name in NAMES:             # a row with another handler has no shortcut
        row = load()[name.encode()]
        monkeypatch.setattr(row, "handler", lambda *given, run=row.handler: calls.append(1) or run(*given))
    assert history(tmp_path / "general", seed) == compiled and len(calls) > 200


def test_another_replica_gives_entries_ids_of_its_own(tmp_path):
    nodes = Replicated(tmp_path)
    nodes.lose(0)
    nodes.clients[1].run_patiently("INCR", "n")
    ids = nodes.clients[1].pipeline("XADD s * f v", "XADD s NOMKSTREAM * f v", "XADD s MAXLEN 5 * f v")
    assert [int(id.split(b"-")[1]) for id in ids] == [100_000, 10_100_000, 20_100_000]
    nodes.close()
