"""A command that removes most of very many items writes what is left, and no tombstones."""

import pytest

from cluster.atomic import large, write_limit
from tests.resp_kv.large import forget, items_there, purge, repair
from tests.resp_kv.replicated import nodes
from tests.resp_kv.rig import Rig

__all__ = ["nodes"]
NUMBERS = range(1, 601)
CASES = {
    "list": ([f"RPUSH k {n}" for n in NUMBERS], "LTRIM k 560 -11", "LPUSH k new", ["LRANGE k 0 -1"]),
    "sorted set": ([f"ZINCRBY k {n} m{n}" for n in NUMBERS], "ZREMRANGEBYSCORE k 11 580", "ZINCRBY k 1 m20",
                   ["ZRANGE k 0 -1 WITHSCORES"]),
    "stream": ([*[f"XADD k {n}-1 f v" for n in NUMBERS], "XGROUP CREATE k g 580",
                "XREADGROUP GROUP g c COUNT 2 STREAMS k >"], "XTRIM k MAXLEN 30", "XADD k 700-1 f v",
               ["XRANGE k - +", "XPENDING k g", "XREADGROUP GROUP g c COUNT 1 STREAMS k >"])}


@pytest.mark.parametrize("is_transaction", [False, True])
@pytest.mark.parametrize("kind", CASES)
def test_only_the_rest_is_written(nodes, tmp_path, monkeypatch, kind, is_transaction):
    monkeypatch.setattr(large, "REMOVED_ITEMS_MAX", 100)
    (fill, removal, addition, reads), client, single = CASES[kind], nodes.clients[1], Rig(tmp_path / "single")

    def compare(*lines):
        assert client.pipeline(*lines) == [single.run(*line.split()) for line in lines]

    compare(*fill, "EXPIRE k 1000")
    writes = nodes[2].coordinator.replica.writes
    compare(*(["MULTI", addition, removal, addition.replace("700", "701"), "EXEC"] if is_transaction
              else [removal, addition]))
    assert nodes[2].coordinator.replica.writes - writes < 60
    compare(*reads, "TTL k")
    repair(nodes, 3)
    purge(nodes)
    assert 30 <= items_there(nodes, 2, b"k") < 50
    forget(nodes, 1)
    nodes.lose(0)
    assert client.run_patiently("PERSIST", "k") == 1
    compare(*reads)
    single.close()


HALVES = {
    "list": (CASES["list"][0], "LTRIM k 250 -1", "LPUSH k new", ["LRANGE k 0 -1"]),
    "sorted set": (CASES["sorted set"][0], "ZREMRANGEBYSCORE k 11 300", "ZINCRBY k 1 m20",
                   ["ZRANGE k 0 -1 WITHSCORES"]),
    "hash": ([*[f"HSET k {n} v" for n in NUMBERS], "HEXPIRE k 50 FIELDS 1 599"],
             "HDEL k " + " ".join(map(str, range(500))), "HSET k 700 again",
             ["HLEN k", "HMGET k 7 700 701 500", "HEXPIRETIME k FIELDS 2 599 600"]),
    "stream": (CASES["stream"][0], "XTRIM k MAXLEN 0", *CASES["stream"][2:]),
    "everything": (CASES["list"][0], "LPOP k 600", "RPUSH k 700", ["LRANGE k 0 -1"])}


@pytest.mark.sampled
@pytest.mark.parametrize("is_transaction", [False, True])
@pytest.mark.parametrize("kind", HALVES)
def test_more_removals_than_an_entry_holds(nodes, tmp_path, monkeypatch, kind, is_transaction):
    (fill, removal, addition, reads), client = HALVES[kind], nodes.clients[1]
    single = Rig(tmp_path / "single")

    def compare(*lines):
        assert client.pipeline(*lines) == [single.run(*line.split()) for line in lines]

    compare(*fill, "EXPIRE k 1000")
    monkeypatch.setattr(large, "REMOVED_ITEMS_MAX", 100)
    monkeypatch.setattr(large, "REMOVED_BYTES_MAX", 10_000)
    monkeypatch.setattr(write_limit, "BYTES_MAX", 10_000)     # the receipt has the reply
    compare(*(["MULTI", addition, removal, addition.replace("700", "701"), "EXEC"] if is_transaction
              else [removal, addition]))
    compare(*reads, "TTL k")
    repair(nodes, 3)
    purge(nodes)
    single.clock.now_ms = single.node.now_ms = nodes[0].clock.now_ms
    assert items_there(nodes, 2, b"k") < 360
    nodes.lose(0)
    assert client.run_patiently("PERSIST", "k") == single.run("PERSIST", "k")
    compare(*reads)
    single.close()


def test_a_random_removal_takes_the_members_that_it_returns(nodes, monkeypatch):
    client = nodes.clients[1]
    client.run("SADD", "k", *NUMBERS)
    monkeypatch.setattr(large, "REMOVED_ITEMS_MAX", 100)
    monkeypatch.setattr(large, "REMOVED_BYTES_MAX", 10_000)
    popped = client.run("SPOP", "k", 300)
    forget(nodes, 0)
    assert sorted(map(int, popped + client.run("SMEMBERS", "k"))) == list(NUMBERS)


def test_the_rest_is_on_disk_and_what_is_removed_is_in_memory(nodes, monkeypatch):
    monkeypatch.setattr(large, "REMOVED_ITEMS_MAX", 100)
    client = nodes.clients[0]
    client.run("RPUSH", "k", *range(3000))
    purge(nodes)
    forget(nodes, 0)
    client.run("LRANGE", "k", 0, 2550)
    purge(nodes)
    assert client.pipeline("LTRIM k -500 -1", "LLEN k") == [b"OK", 500]
    forget(nodes, 0)
    assert client.pipeline("LLEN k", "LINDEX k 0") == [500, b"2500"]
