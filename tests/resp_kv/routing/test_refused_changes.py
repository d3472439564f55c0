"""A command changes its coordinator's copy of a large collection and is then refused: it leaves no trace."""

import pytest

from cluster.atomic import large
from tests.resp_kv.large import forget
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]

VALUES = [b"%d" % number for number in range(100)]
TOO_LONG = "x" * 9980              # with its position, for the key {a}ll and not for {a}m


@pytest.mark.parametrize("fill, refused, count", [
    (["RPUSH", "k", *VALUES], "LPOP k 10", "LLEN"), (["SADD", "k", *VALUES], "SPOP k 10", "SCARD"),
    (["HSET", "k", *[word for value in VALUES for word in (value, value)]], "HDEL k 1 2", "HLEN"),
    (["ZADD", "k", *[word for value in VALUES for word in (value, value)]], "ZPOPMIN k", "ZCARD")])
@pytest.mark.parametrize("times", [1, 2])
def test_while_the_time_is_not_agreed(nodes, fill, refused, count, times):
    client = nodes.clients[0]
    assert client.run(*fill) == client.run(count, "k") == 100
    nodes[0].clock.agreed = False
    assert [str(reply)[:8] for reply in client.pipeline(*[refused] * times)] == ["NOQUORUM"] * times
    nodes[0].clock.agreed = True
    assert client.run(count, "k") == 100


@pytest.mark.sampled
@pytest.mark.parametrize("before", [[], ["RPUSH {a}ll a"], ["EXPIRE {a}ll 100"]])
@pytest.mark.parametrize("after", [[], ["RPUSH {a}ll b"], ["LLEN {a}ll"]])
@pytest.mark.parametrize("refused", ["RPUSH {a}ll " + TOO_LONG, "LMOVE {a}m {a}ll LEFT RIGHT"],
                         ids=["push", "move"])
def test_among_other_commands_of_a_pipeline(nodes, before, refused, after):
    client = nodes.clients[0]
    client.run("RPUSH", "{a}ll", *VALUES)
    client.run("RPUSH", "{a}m", TOO_LONG, *VALUES)
    assert "max-pair-bytes" in str(client.pipeline(*before, refused, *after, "RPOP {a}m")[len(before)])
    pushed = [command[-1:].encode() for command in before + after if command.startswith("RPUSH")]
    for _ in "in memory", "stored":
        assert client.run("LRANGE", "{a}ll", 0, -1) == VALUES + pushed
        assert client.run("LLEN", "{a}m") == 100
        forget(nodes, 0)


@pytest.mark.parametrize("commands", [
    ["INCR {a}n", "RENAME {a}k {a}old"], ["MULTI", "SUNIONSTORE {a}old {a}k", "EXEC"],
    ["EVAL redis.call('copy',KEYS[1],KEYS[2],'replace') 2 {a}k {a}old"]], ids=["pipeline", "multi", "script"])
def test_a_new_collection_that_is_too_large_replaces_nothing(nodes, monkeypatch, commands):
    client = nodes.clients[0]
    client.run("SADD", "{a}k", *VALUES)
    client.run("SET", "{a}old", "kept")
    monkeypatch.setattr(large, "COMMAND_BYTES_MAX", 100)
    assert "nothing was stored" in str(client.pipeline(*commands)[-1])
    assert client.pipeline("GET {a}old", "SCARD {a}k") == [b"kept", 100]
