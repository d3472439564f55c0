"""The handler of a compiled command gives callers without a connection the reply that a client gets."""

from types import SimpleNamespace

import pytest

from cluster.errors import WrongType
from resp_kv.commands.reply_limit import ReplyTooLarge
from resp_kv.commands.table import row_of
from resp_kv.resp.encoding import encoded_reply

READS = [
    "GET text", "GET none", "MGET text none hash", "TYPE text", "TTL text", "PING", "HGETALL hash",
    "SMEMBERS set", "ZSCORE scores a", "ZRANGE scores 0 -1 WITHSCORES", "LPOP none 2", "SET text x NX",
    "MGET" + " text" * 100, "EVAL return{1,{double=2.5},{big_number='3'},{map={a=1}}} 0"]


@pytest.mark.parametrize("resp", [2, 3])
def test_a_reply_value_is_encoded_as_the_body_wrote_it(rig, resp):
    rig.send("HELLO", resp)
    for words in (["SET", "text", "a\r\nb"], ["HSET", "hash", "f", ""], ["SADD", "set", "a", "b"],
                  ["ZADD", "scores", 0.1, "a", "inf", "b"]):
        rig.send(*words)
    for line in READS:
        args = line.encode().split()
        value = row_of(args).handler(rig.client.connection, args)
        assert encoded_reply(value, resp == 3) == rig.send(*args), line


def test_any_object_with_a_keyspace_may_be_the_client(rig):
    client = SimpleNamespace(keyspace=rig.node.keyspaces[0], node=rig.node, resp=2)

    def run(*args):
        return row_of(args).handler(client, list(args))

    assert (run(b"incrby", b"n", b"5"), run(b"mget", b"n", b"none")) == (5, [b"5", None])
    with pytest.raises(WrongType):
        run(b"hget", b"n", b"f")
    rig.run("CONFIG", "SET", "max-reply-bytes", "1mb")
    rig.run("SET", "long", "x" * 5000)
    with pytest.raises(ReplyTooLarge):
        run(b"mget", *[b"long"] * 300)


def test_a_failed_write_leaves_nothing_of_the_reply_that_it_began(rig):
    rig.run("SET", "k", "old")
    too_long = "x" * (rig.config.get("max-pair-bytes") + 1)
    for words in (["GETSET", "k", too_long], ["SET", "k", too_long, "GET"], ["SETNX", "new", too_long]):
        assert rig.send(*words).startswith(b"-ERR key plus value")
        assert rig.send("EVAL", "return redis.pcall(unpack(ARGV))", 0, *words).startswith(b"-ERR key plus")
    assert rig.run("MGET", "k", "new") == [b"old", None]
