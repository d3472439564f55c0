"""Blocked clients at any of three nodes get what they would get from a single node."""

import random

import pytest

from tests.resp_kv.faulty import nodes
from tests.resp_kv.rig import encode, rig
from tests.sizes import seeds

__all__ = ["nodes", "rig"]

WAITS = {
    "list": ["BLPOP {} 0", "BRPOP {} {} 0", "BLPOP {} {} {} 0", "BLMPOP 0 2 {} {} RIGHT COUNT 2",
             "BLMOVE {} {} LEFT RIGHT 0", "BRPOPLPUSH {} {} 0"],
    "zset": ["BZPOPMIN {} 0", "BZPOPMAX {} {} 0", "BZMPOP 0 2 {} {} MIN COUNT 2", "BLPOP {} {} 0"],
    "stream": ["XREAD BLOCK 0 STREAMS {} $", "XREAD COUNT 1 BLOCK 0 STREAMS {} {} $ $",
               "XREADGROUP GROUP g c{n} COUNT 1 BLOCK 0 STREAMS {} >",
               "XREADGROUP GROUP g c BLOCK 0 NOACK STREAMS {} {} > >"],
}
WRITES = {
    "list": ["RPUSH {} {n}", "LPUSH {} {n} x{n}", "LPOP {}", "LMOVE {} {} LEFT LEFT",
             "SORT {} ALPHA STORE {}",
             "EVAL redis.pcall('rpush',ARGV[1],{n});redis.pcall('rpush',ARGV[2],{n}) 0 {} {}"],
    "zset": ["ZADD {} {n} m{n}", "ZADD {} 1.5 x{n} inf y{n}", "ZPOPMIN {}", "ZUNIONSTORE {} 1 {}",
             "RPUSH {} {n}"],
    "stream": ["XADD {} {n} f v", "XADD {} MAXLEN 1 {n} f v", "XGROUP CREATE {} g $ MKSTREAM",
               "XGROUP CREATE {} g $ MKSTREAM", "XGROUP SETID {} g 0", "XREADGROUP GROUP g d STREAMS {} >"],
}
ANY_TYPE = ["DEL {} {}", "RENAME {} {}", "COPY {} {} REPLACE", "TYPE {}"]


def text_of(lines):
    return b"".join(encode(*line.split()) for line in lines)


def output_at_one_node(rig, clients, texts):
    """Let the clients go on that were served, and return all that each one has got."""
    while rig.node.traffic.woken:
        rig.node.traffic.woken.pop(0).resume_line()
    return [texts.get(client, b"") + client.raw(b"") for client in clients]


@pytest.mark.parametrize("kind", WAITS)
@pytest.mark.parametrize("seed", seeds(14))
def test_blocked_clients_get_the_same(nodes, rig, kind, seed):
    chance, numbers = random.Random(seed), iter(range(1, 10_000))

    def some(templates):
        return chance.choice(templates).format(*chance.sample("abc", 3), n=next(numbers))

    ours = [nodes.new_client(number % 3) for number in range(9)]
    theirs = [rig.new_client() for _ in ours]
    for number, client in [*enumerate(ours), *enumerate(theirs)]:
        client.raw(text_of(["SELECT 1", f"HELLO {2 + number % 2}"]))
    history = []
    for _ in range(120):
        at = chance.choice([at for at, client in enumerate(theirs) if not client.connection.queued])
        if at >= 3:
            lines = [some(WAITS[kind])]
        elif chance.random() < 0.3:
            # A leader serves keys in another order if one is created twice, or a group is written first.
            first = some(ANY_TYPE if kind == "stream" else WRITES[kind] + ANY_TYPE)
            lines = ["MULTI", first, *[some(WRITES[kind][:2]) for _ in range(3)], "EXEC"]
        else:
            lines = [some(WRITES[kind] * 2 + ANY_TYPE) for _ in range(chance.choice([1, 1, 2, 4]))]
        history.append((at, lines))
        early = ours[at].raw(text_of(lines))
        expected = output_at_one_node(rig, theirs, {theirs[at]: theirs[at].raw(text_of(lines))})
        nodes.pass_ms(5)
        got = [early * (client is ours[at]) + client.output() for client in ours]
        assert got == expected, "\n".join(map(str, history[-14:]))


def test_a_write_that_leaves_a_key_empty_does_not_put_it_first_on_one_node(rig):
    worker = rig.new_client()
    assert worker.send("BLPOP", "high", "low", 0) == b""
    rig.raw(text_of(["MULTI", "DEL low", "RPUSH high 1", "RPUSH low 2", "EXEC"]))
    assert output_at_one_node(rig, [worker], {}) == [encode("high", 1)]
