"""HGET, HMGET and HGETALL from the bytes of a record answer what their general handlers do."""

import random

import pytest

from cluster.atomic import view
from resp_kv.commands import load
from tests.resp_kv.replicated import nodes
from tests.resp_kv.rig import encode

__all__ = ["nodes"]

WRITES = """
HSET h F v, HSET h F w F x, HSET h F v, HINCRBY h F 2, HDEL h F, HDEL h F F, DEL h, PEXPIRE h 300, PERSIST h,
HPEXPIRE h 300 FIELDS 1 F, SET h text, SADD h F, DEL h
""".replace("\n", " ").strip().split(", ")
READS = "HGETALL h", "HGET h a", "HMGET h b nothing a b"


@pytest.fixture
def handled(monkeypatch):
    """Lists the calls of the general handlers."""
    calls = []
    for name in b"hget", b"hmget", b"hgetall":
        row = load()[name]
        monkeypatch.setattr(row, "handler", lambda *given, run=row.handler: calls.append(1) or run(*given))
    return calls


def lookups(nodes):
    shared = [node.router.shared for node in nodes]
    return sum(one.hits for one in shared), sum(one.misses for one in shared)


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize("number", range(2))
def test_they_agree_with_their_handlers(nodes, handled, monkeypatch, number, resp):
    monkeypatch.setattr(view, "PACKED_ITEMS_MAX", 4)
    rng, client, compiled = random.Random(number), nodes.clients[number], 0
    client.raw(encode("HELLO", resp))
    for _ in range(200):
        words = [rng.choice("abcde") if word == "F" else word for word in rng.choice(WRITES).split()]
        nodes.clients[2].run(*words)
        nodes.pass_ms(rng.choice((0, 0, 130)))
        for line in READS:
            calls, before = len(handled), lookups(nodes)
            reply, between = client.raw(encode(*line.split())), lookups(nodes)
            compiled += len(handled) == calls
            general = client.raw(encode("MULTI") + encode(*line.split()) + encode("EXEC"))
            assert general == b"+OK\r\n+QUEUED\r\n*1\r\n" + reply, words
            assert [2 * one for one in between] == list(map(sum, zip(before, lookups(nodes), strict=True)))
    assert 150 < compiled < 550


def test_a_replica_that_has_missed_a_write_shows_that_of_the_quorum(nodes, handled):
    nodes.clients[0].run("HSET", "h", "a", "1")
    nodes.down(2)
    nodes.clients[0].pipeline("HSET h a 2", "SET s text")
    nodes.up(2)
    assert nodes.clients[2].run("HGET", "h", "a") == b"2" and not handled
    assert str(nodes.clients[2].run("HGET", "s", "a")).startswith("WRONGTYPE")


def test_a_read_without_a_quorum_fails(nodes):
    nodes.clients[0].run("HSET", "h", "a", "1")
    nodes.down(0, 1)
    assert str(nodes.clients[2].run("HGETALL", "h")).startswith("NOQUORUM")


def test_a_write_waits_for_the_read_before_it(nodes):
    nodes.clients[0].run("HSET", "h", "a", "1")
    assert nodes.clients[2].pipeline("HGET h a", "HSET h a 2", "HGET h a") == [b"1", 0, b"2"]
