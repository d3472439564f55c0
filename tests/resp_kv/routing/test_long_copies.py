"""RENAME and COPY of a collection that is too large for one entry of the log."""

import pytest

from cluster.atomic import claiming, copying, large
from cluster.items import listing
from tests.resp_kv.large import forget, items_there, purge, repair
from tests.resp_kv.replicated import nodes, parsed

__all__ = ["nodes"]

NUMBERS = range(300)
FILLS = {
    "RPUSH": (NUMBERS, "LRANGE {} 0 -1"), "SADD": (NUMBERS, "SORT_RO {}"),
    "HSET": (NUMBERS, "HMGET {} 0 298 7"), "ZADD": (NUMBERS, "ZRANGE {} 0 -1 WITHSCORES")}


@pytest.fixture(autouse=True)
def short_portions(monkeypatch):
    monkeypatch.setattr(claiming, "CLAIMANTS_MAX", 0)      # so that RENAME has to copy
    monkeypatch.setattr(large, "COPIED_ITEMS_MAX", 100)
    monkeypatch.setattr(large, "COMMAND_BYTES_MAX", 20_000)
    monkeypatch.setattr(copying, "ITEMS_PER_PORTION", 20)
    monkeypatch.setattr(listing, "RECORDS_PER_WALK", 70)


def begin_rename(nodes, portions):
    """Start a RENAME of 300 members, and stop it after some portions: nodes 1 and 2 hear nothing more."""
    nodes.clients[0].run("SADD", "{k}a", *NUMBERS)
    usual = nodes.deliver

    def deliver(source, target, frame):
        usual(source, target, frame)
        if items_there(nodes, 2, b"{k}b") >= 20 * portions:
            nodes.deliver = usual
            nodes.hold(0, 1)
            nodes.hold(0, 2)

    nodes.deliver = deliver
    client = nodes.new_client(0)
    assert client.send("RENAME", "{k}a", "{k}b") == b""
    return client


@pytest.mark.sampled
@pytest.mark.parametrize("name", FILLS)
@pytest.mark.parametrize("before", [(), ("SET", "text"), ("SADD", *range(1000, 1200)), ("SADD", "few")])
def test_the_target_is_replaced_on_all_replicas(nodes, monkeypatch, name, before):
    (words, read), client = FILLS[name], nodes.clients[1]
    client.run(name, "{k}a", *words)
    client.run("EXPIRE", "{k}a", 100)
    if before:
        client.run(before[0], "{k}b", *before[1:])
    expected = client.pipeline(read.format("{k}a"))
    monkeypatch.setattr(large, "COMMAND_BYTES_MAX", 100)
    assert client.pipeline("COPY {k}a {k}c", "RENAME {k}a {k}b", "EXISTS {k}a", "TTL {k}b") == [
        1, b"OK", 0, 100]
    nodes.lose(0)
    for key in "{k}b", "{k}c":
        assert [client.run_patiently(*read.format(key).split())] == expected


def test_a_stream_keeps_its_groups_and_a_hash_its_deadlines(nodes):
    client = nodes.clients[0]
    client.pipeline(*[f"XADD {{k}}x {number}-1 f v" for number in NUMBERS], "XGROUP CREATE {k}x g 0",
                    "XREADGROUP GROUP g c COUNT 5 STREAMS {k}x >", "XACK {k}x g 0-1")
    client.run("HSET", "{k}h", *NUMBERS)
    client.run("HEXPIRE", "{k}h", 50, "FIELDS", 1, 4)
    assert client.pipeline("RENAME {k}x {k}y", "RENAME {k}h {k}i") == [b"OK", b"OK"]
    forget(nodes, 0)
    assert client.run("XPENDING", "{k}y", "g")[:3] == [4, b"1-1", b"4-1"]
    assert client.run(*"XREADGROUP GROUP g c COUNT 1 STREAMS {k}y >".split())[0][1][0][0] == b"5-1"
    assert client.pipeline("HTTL {k}i FIELDS 2 4 6", "HLEN {k}i") == [[50, -1], 150]


def test_a_transaction_goes_on_with_the_copy(nodes):
    client = nodes.clients[2]
    client.run("RPUSH", "{k}a", *NUMBERS)
    ended = client.pipeline("MULTI", "RENAME {k}a {k}b", "LPOP {k}b", "RPUSH {k}b x", "RPUSH {k}a y", "EXEC")
    assert ended[-1] == [b"OK", b"0", 300, 1]
    forget(nodes, 0)
    assert client.pipeline("LRANGE {k}b -2 -1", "LINDEX {k}b 0", "LRANGE {k}a 0 -1") == [
        [b"299", b"x"], b"1", [b"y"]]


def test_a_copy_that_fails_shows_nowhere_and_gives_its_space_back(nodes):
    client = begin_rename(nodes, 3)
    nodes.pass_ms(3000)
    assert "nothing was done" in str(parsed(client.output())[0])
    nodes.let_go()
    assert nodes.clients[1].pipeline("SCARD {k}a", "EXISTS {k}b") == [300, 0]
    assert nodes.clients[1].run("SADD", "{k}b", *range(1000, 1100)) == 100
    repair(nodes, 3)
    purge(nodes)
    assert items_there(nodes, 2, b"{k}b") == nodes.clients[1].run("SCARD", "{k}b") == 100


def test_a_plain_set_of_the_target_meanwhile_loses_no_item(nodes):
    client = begin_rename(nodes, 3)
    nodes.clients[0].send("SET", "{k}b", "text")
    nodes.let_go()
    assert parsed(client.output()) == [b"OK"]
    forget(nodes, 0)
    assert client.run("SCARD", "{k}b") == 300


def test_the_line_is_held_back_until_it_has_ended(nodes):
    client = begin_rename(nodes, 3)
    assert nodes[0].whole.oldest_undelivered(0)
    nodes.let_go()
    assert parsed(client.output()) == [b"OK"] and not nodes[0].coordinator.replica.copying


def test_a_forwarded_copy_may_take_longer_than_its_time_out(nodes):
    client = nodes.clients[1]
    client.run("SADD", "{k}a", *NUMBERS)
    nodes.hold(1, 0)
    nodes.hold(2, 0)
    text, began_ms = client.send("RENAME", "{k}a", "{k}b"), nodes[0].monotonic_ms
    while not text:
        nodes.queue += nodes.held
        nodes.held.clear()
        text = nodes.pass_ms(250) and client.output()
    assert parsed(text) == [b"OK"] and nodes[0].monotonic_ms - began_ms > 3000
    nodes.let_go()
    assert client.pipeline("SCARD {k}b", "EXISTS {k}a") == [300, 0]
