"""Commands over very many words or clients: they pause, so that others go first, or are refused.

Steps are counted, not seconds: a client is given one at a time, as by the driver.
"""

import tracemalloc

import pytest

from tests.resp_kv.rig import ReplyError, encode

WAIT_TURN = 4
KEYS = [b"key:%d" % number for number in range(10_000)]


def steps(rig, client, *words, between=lambda: None):
    """(how often others could go first, the reply)."""
    client.connection.feed(encode(*words))
    count = 0
    while client.connection.waiting:
        assert client.connection.waiting == WAIT_TURN
        between()
        client.connection.resume()
        count += 1
    client.reader.feed(client.connection.take_output())
    return count, client.reader.gets()


@pytest.mark.parametrize(("words", "expected"), [
    (("WATCH", *KEYS), 9), (("WATCH", "a"), 0), (("CONFIG", "GET", *KEYS), 999), (("CONFIG", "GET", "*"), 0),
    (("CLIENT", "LIST"), 1), (("CLIENT", "LIST", "ID", *[1] * 10_000), 24)],
    ids=lambda value: str(value)[:30])
def test_others_go_first(rig, words, expected):
    for _ in range(499):
        rig.new_client()
    count, reply = steps(rig, rig.client, *words)
    assert count == expected and not isinstance(reply, ReplyError)


def test_a_key_that_changes_while_watch_goes_on(rig):
    """It is seen as it is before or after, and each change behind that is noticed by EXEC."""
    other, states = rig.new_client(), []

    def write():
        states.append(other.run("SET", KEYS[0], len(states)))

    assert steps(rig, rig.client, "WATCH", *KEYS, between=write) == (9, b"OK")
    rig.run("MULTI")
    assert states and rig.run("EXEC") is None
    assert steps(rig, rig.client, "WATCH", *KEYS) == (9, b"OK")
    rig.run("MULTI")
    assert rig.run("EXEC") == []


def test_a_client_that_leaves_while_it_is_listed(rig):
    others = [rig.new_client() for _ in range(500)]

    def leave():
        others[-1].connection.closed = True

    _, reply = steps(rig, rig.client, "CLIENT", "LIST", between=leave)
    assert len(reply.splitlines()) == 500


@pytest.mark.parametrize("operation", ["AND", "OR", "XOR"])
def test_bitop_holds_one_value_at_a_time(rig, operation):
    """Were each of 10,000 sources made as long as the longest, they would take 90 MB."""
    rig.run("SET", "long", b"\xff" * 9000)
    tracemalloc.start()
    before = tracemalloc.get_traced_memory()[0]
    assert rig.run("BITOP", operation, "to", "long", *KEYS) == 9000
    peak = tracemalloc.get_traced_memory()[1] - before
    tracemalloc.stop()
    assert peak < 20_000_000
    assert rig.run("BITCOUNT", "to") == (0 if operation == "AND" else 72_000)


@pytest.mark.parametrize("words", [
    ("COMMAND", "INFO", *["get"] * 1001), ("COMMAND", "DOCS", *["get"] * 1001),
    ("BITFIELD", "a", *["INCRBY", "u8", 0, 1] * 10_001), ("BITFIELD_RO", "a", *["GET", "u8", 0] * 10_001)],
    ids=lambda words: str(words)[:20])
def test_more_than_anybody_needs(rig, words):
    assert str(rig.run(*words)).startswith("ERR more than ")
    assert rig.run("EXISTS", "a") == 0
