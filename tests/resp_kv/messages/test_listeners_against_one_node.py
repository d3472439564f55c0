"""Random commands at any of three nodes cause the invalidations, events and MONITOR lines of one node."""

import random

import pytest

from tests.resp_kv.messages.relayed import nodes
from tests.resp_kv.messages.test_monitor_on_a_cluster import shown
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import encode, rig
from tests.sizes import seeds

__all__ = ["nodes", "rig"]

MODES = ["", "NOLOOP", "BCAST", "BCAST NOLOOP PREFIX a PREFIX b", "OPTIN", "OPTOUT"]
COMMANDS = [
    "GET {}", "MGET {} {}", "EXISTS {}", "TTL {}", "LRANGE {} 0 -1", "HGETALL {}", "SET {} 1", "SET {} 1 NX",
    "SET {} 1 EX 900", "INCR {}", "DEL {} {}", "EXPIRE {} 900", "PERSIST {}", "RENAME {} {}", "COPY {} {}",
    "RPUSH {} x", "LPOP {}", "LMOVE {} {} LEFT RIGHT", "HSET {} f 1", "HDEL {} f", "SADD {} x", "GETDEL {}",
    "ZADD {} 1 x", "SUNIONSTORE {} {}", "EVAL return(redis.pcall('get',ARGV[1])) 0 {}",
    "EVAL redis.pcall('incr',KEYS[1]);redis.call('type',ARGV[1]) 1 {} {}",
]


def some_commands(chance):
    """Return one command, or one transaction whose commands have different keys. Where a transaction reads a
    key between two writes, a cluster may send other invalidations."""
    keys = chance.sample("abcdef", 6)
    lines = [chance.choice(COMMANDS).format(*keys[2 * at:]) for at in range(chance.choice([1, 1, 3]))]
    if chance.random() < 0.03:
        return ["FLUSHDB"]
    lines = lines if len(lines) == 1 else ["MULTI", *lines, "EXEC"]
    return chance.choice([[], [], ["CLIENT CACHING yes"], ["CLIENT CACHING no"]]) + lines


def invalidated(text):
    """Return the keys that a client has been told of. How they are grouped is not promised."""
    pushes = [reply[1] for reply in parsed(text) if isinstance(reply, list) and reply[:1] == [b"invalidate"]]
    return sorted(key for keys in pushes for key in keys or [b"*"])


@pytest.mark.parametrize("seed", seeds(20, in_ci=2))
def test_listeners_hear_the_same(nodes, rig, seed):
    chance = random.Random(seed)
    pairs = [(nodes.new_client(chance.randrange(3)), rig.new_client()) for _ in MODES]
    listeners = nodes.new_client(chance.randrange(3)), rig.new_client()
    monitors, monitor = [nodes.new_client(number) for number in range(3)], rig.new_client()
    monitor.output = monitor.connection.take_output
    for pair, mode in zip(pairs, MODES, strict=True):
        for client in pair:
            client.raw(encode("HELLO", "3") + encode("CLIENT", "TRACKING", "on", *mode.split()))
    if seed % 2:                           # without these, fewer commands are observed
        for client in listeners:
            client.raw(encode("CONFIG", "SET", "notify-keyspace-events", "KA") + encode("PSUBSCRIBE", "*"))
        for client in (*monitors, monitor):
            client.run("MONITOR")
    for step in range(150):
        lines, sender = some_commands(chance), chance.choice(pairs)
        texts = [client.raw(b"".join(encode(*line.split()) for line in lines)) for client in sender]
        rig.node.observers.end_batch()
        nodes.pass_ms(100)
        for pair in pairs:
            ours, theirs = [text * (pair is sender) + client.connection.take_output()
                            for text, client in zip(texts, pair, strict=True)]
            assert invalidated(ours) == invalidated(theirs), (step, lines, MODES[pairs.index(pair)])
        assert listeners[0].output() == listeners[1].connection.take_output(), (step, lines)
        assert [line for one in monitors for line in shown(one)] == shown(monitor), (step, lines)
