"""The leader reads a large collection at once from its own index, as long as that has the committed items."""

from random import Random

import pytest

from tests.resp_kv.large import indexes
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import ReplyError, encode
from tests.resp_kv.routing.test_fence import warm_up
from tests.resp_kv.routing.test_one_order import WHOLE, client_at, nodes

__all__ = ["nodes"]

NUMBERS = range(300)
# How the key is filled, a read and its reply, a write and the read's reply after that.
CASES = {
    "list": ([("RPUSH", "k", *NUMBERS)], "LRANGE k -2 -1", [b"298", b"299"], "RPOP k", [b"297", b"298"]),
    "sorted set": ([("ZADD", "k", *[word for n in NUMBERS for word in (n, n)])],
                   "ZRANGEBYSCORE k 7 +inf LIMIT 0 2", [b"7", b"8"], "ZREM k 8", [b"7", b"9"]),
    "hash": ([("HSET", "k", *[word for n in NUMBERS for word in (n, n)])],
             "HGET k 7", b"7", "HSET k 7 x", b"x"),
    "set": ([("SADD", "k", *NUMBERS)], "SISMEMBER k 7", 1, "SREM k 7", 0),
    "stream": ([("XADD", "k", f"{n}-1", "f", n) for n in NUMBERS], "XRANGE k 7 + COUNT 1",
               [[b"7-1", [b"f", b"7"]]], "XDEL k 7-1", [[b"8-1", [b"f", b"8"]]]),
}


def lead(nodes, *commands):
    """Run commands at node 0, and let it answer reads alone afterwards."""
    warm_up(nodes, "DEL k", 1)
    nodes.repair()
    warm_up(nodes, "DEL k", 1)
    nodes.ask(0, WHOLE, *commands, "INCR other")


def at_once(client, command):
    """Return the replies that come before the turn ends."""
    return parsed(client.raw(encode(*command.split()), go=False))


@pytest.mark.parametrize("kind", CASES)
def test_a_read_follows_each_change(nodes, kind):
    filling, read, before, write, after = CASES[kind]
    lead(nodes, *filling)
    client = client_at(nodes, 0)
    assert client.run(*read.split()) == before and at_once(client, read) == [before]
    nodes.ask(1, WHOLE, write)
    assert client.run(*read.split()) == after and at_once(client, read) == [after]
    indexes(nodes, 0).close_where(lambda _: True)
    assert client.run(*read.split()) == after
    nodes.ask(1, WHOLE, "SET k string")
    assert isinstance(client.run(*read.split()), ReplyError)
    nodes.ask(1, WHOLE, "DEL k", *filling, "PEXPIRE k 100")
    assert client.run(*read.split()) == before
    nodes.wait_ms(200)
    assert not client.run(*read.split())


@pytest.mark.parametrize("kind", CASES)
def test_a_read_waits_for_a_write_that_followers_have_applied(nodes, kind):
    filling, read, before, write, after = CASES[kind]
    lead(nodes, *filling)
    client = client_at(nodes, 0)
    assert client.run(*read.split()) == before and at_once(client, read) == [before]
    nodes.lose_frames(lambda frame: frame.target == 0)
    nodes.begin(0, WHOLE, write)
    assert client.send(*read.split()) == b""
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert parsed(client.output()) == [after]


def test_long_ranges_show_the_writes_of_their_own_transaction(nodes):
    draw, scores = Random(1), {b"%d" % n: n % 50 for n in NUMBERS}
    lead(nodes, ("ZADD", "k", *[word for member, score in scores.items() for word in (score, member)]))
    for _ in range(15):
        writes = []
        for member in [b"%d" % draw.randrange(400) for _ in range(draw.choice([1, 10, 150]))]:
            scores[member] = draw.randrange(50)
            writes.append(("ZADD", "k", scores[member], member))
            if draw.random() < 0.3:
                del scores[member]
                writes.append(("ZREM", "k", member))
        replies = nodes.ask(0, WHOLE, "MULTI", *writes, "ZRANGE k 3 -1", "ZREVRANGE k 3 -1", "EXEC")
        order = sorted(scores, key=lambda member: (scores[member], member))
        assert replies[-2:] == [order[3:], order[::-1][3:]]
