"""Who waits for a large collection does not read all of it each time."""

import pytest

from tests.resp_kv.replicated import nodes, parsed

__all__ = ["nodes"]
ENTRY = [b"500-0", [b"f", b"v"]]


def fill(nodes):
    nodes.clients[0].pipeline(*[f"XADD x {number}-0 f v" for number in range(1, 100)], "XGROUP CREATE x g $")


def fetches(nodes):
    return [kind for _, _, kind in nodes.delivered].count("M")


@pytest.mark.parametrize("number", [0, 1])
@pytest.mark.parametrize("command", [
    "XREAD BLOCK 0 STREAMS x $", "XREAD BLOCK 0 STREAMS none x $ 99",
    "XREADGROUP GROUP g c BLOCK 0 STREAMS x >"])
def test_a_reader_of_a_long_stream(nodes, number, command):
    fill(nodes)
    client = nodes.clients[number]
    assert client.send(*command.split()) == b""
    nodes.pass_ms(6000)
    nodes.clients[2].pipeline("XDEL x 99-0", "XADD x 500-0 f v")
    assert parsed(client.output()) == [[[b"x", [ENTRY]]]]
    assert not fetches(nodes)


def test_a_pop_from_several_slots(nodes):
    client = nodes.clients[1]
    client.run("RPUSH", "long", *range(100))
    client.run("RPUSH", "short", "s")
    assert client.run("BLPOP", "none", "long", "short", 0) == [b"long", b"0"]
    assert client.run("BLPOP", "short", "long", 0) == [b"short", b"s"]
    assert str(client.run("BZPOPMIN", "none", "long", 0)).startswith("WRONGTYPE")
    assert not fetches(nodes)


def test_a_stream_becomes_long_while_a_reader_waits(nodes):
    client = nodes.clients[1]
    assert client.send(*"XREAD COUNT 1 BLOCK 0 STREAMS x $".split()) == b""
    nodes.clients[0].pipeline("MULTI", *[f"XADD x {number}-0 f v" for number in range(500, 600)], "EXEC")
    assert parsed(client.output()) == [[[b"x", [ENTRY]]]]


@pytest.mark.parametrize("command", ["XREAD {} x $", "XREADGROUP GROUP g c {} x >"])
def test_waiting_ends_in_time_and_outlasts_the_coordinator(nodes, command):
    fill(nodes)
    client = nodes.clients[1]
    assert client.send(*command.format("BLOCK 100 STREAMS").split()) == b""
    nodes.pass_ms(101)
    assert parsed(client.output()) == [None]
    assert client.send(*command.format("BLOCK 0 STREAMS").split()) == b""
    nodes.lose(0)
    nodes.pass_ms(5000)                    # writes wait until its lease has ended
    nodes.clients[2].pipeline("XADD x 500-0 f v")
    assert parsed(client.output()) == [[[b"x", [ENTRY]]]]
