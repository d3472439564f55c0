"""A blocked client whose user loses its permissions gets NOPERM, and takes nothing, as on one node."""

import pytest

from tests.resp_kv.replicated import nodes, parsed

__all__ = ["nodes"]


def blocked(nodes, number, command):
    client, users = nodes.clients[number], nodes[number].blocked.node.users
    users.change(b"worker", [b"on", b"nopass", b"~*", b"+@all"])
    client.run("AUTH", "worker", "any")
    assert client.send(*command.split()) == b""
    nodes.pass_ms(100)
    return client, users


@pytest.mark.sampled
@pytest.mark.parametrize(("number", "rule"), [(0, b"resetkeys"), (1, b"-@blocking")])
@pytest.mark.parametrize(("waits", "gives", "counts"), [
    *[(waits, "RPUSH {k}q 1", "LLEN {k}q") for waits in (
        "BLPOP {k}q 0", "BRPOP other {k}q 0", "BLMPOP 0 1 {k}q LEFT", "BLMOVE {k}q {k}p LEFT RIGHT 0",
        "BRPOPLPUSH {k}q {k}p 0")],
    *[(waits, "ZADD {k}q 1 a", "ZCARD {k}q") for waits in (
        "BZPOPMIN {k}q 0", "BZPOPMAX {k}q 0", "BZMPOP 0 1 {k}q MAX")],
    *[(waits, "XADD {k}s 5-1 f v", "XREADGROUP GROUP g other STREAMS {k}s >") for waits in (
        "XREAD BLOCK 0 STREAMS {k}s $", "XREAD BLOCK 0 STREAMS {k}s {k}t $ $",
        "XREADGROUP GROUP g c BLOCK 0 STREAMS {k}s >")]])
def test_it_gets_noperm(nodes, number, rule, waits, gives, counts):
    giver = nodes.clients[2]
    giver.run("XGROUP", "CREATE", "{k}s", "g", "$", "MKSTREAM")
    client, users = blocked(nodes, number, waits)
    users.change(b"worker", [rule])
    giver.run(*gives.split())
    nodes.pass_ms(100)
    assert client.output().startswith(b"-NOPERM") and len(users.refusals.entries) == 1
    assert giver.run(*counts.split()) and client.run("PING") == b"PONG"


def test_the_next_client_gets_the_item(nodes):
    client, users = blocked(nodes, 0, "BLPOP q 0")
    assert nodes.clients[1].send("BLPOP", "q", "0") == b""
    users.change(b"worker", [b"resetkeys"])
    nodes.clients[2].run("RPUSH", "q", "1")
    nodes.pass_ms(100)
    assert client.output().startswith(b"-NOPERM") and parsed(nodes.clients[1].output()) == [[b"q", b"1"]]


def test_an_item_that_was_on_its_way_is_put_back(nodes, monkeypatch):
    client, users = blocked(nodes, 1, "BLPOP q 0")
    [waiter] = nodes[1].blocked.waiting.waiters.values()
    popped = waiter.blocked.popped
    monkeypatch.setattr(waiter.blocked, "popped",
                        lambda *outcome: users.change(b"worker", [b"resetkeys"]) or popped(*outcome))
    nodes.clients[2].run("RPUSH", "q", "1")
    nodes.pass_ms(500)
    assert client.output().startswith(b"-NOPERM") and nodes.clients[2].run("LRANGE", "q", "0", "-1") == [b"1"]
