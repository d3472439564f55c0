"""One node and a cluster refuse the same keys, with the same error, and do nothing then."""

import re
from contextlib import closing

import pytest

from cluster.placement.keys import stored_key
from tests.resp_kv.faulty import FaultyNodes, Node
from tests.resp_kv.rig import ReplyError, Rig

SETTINGS = {"max_pair_bytes": "1mb", "memtable_bytes": "16mb", "block_cache_bytes": "1mb"}
COLLECTION_KEY_MAX, KEY_MAX = 65_000, 65_529
MANY = range(70)               # items of a large collection
SOURCES = {
    "string": ["SET", "v"], "hash": ["HSET", "f", "v"], "set": ["SADD", "a"], "list": ["RPUSH", 1],
    "zset": ["GEOADD", 1, 1, "a"], "stream": ["XADD", "1-1", "f", "v"], "json": ["JSON.SET", "$", "[1]"],
    "sets": ["SADD", "a", *MANY], "lists": ["RPUSH", *MANY],
    "timed": ["HSETEX", "EX", 999, "FIELDS", 1, "f", 1],
}
COLLECTIONS = [name for name in SOURCES if name != "string"]

# K is the long key, @name a key of SOURCES, and <name its dump.
MAKE_COLLECTIONS = [
    "HSET K f v", "HSETNX K f v", "HMSET K f v", "HINCRBY K f 1", "HINCRBYFLOAT K f 1",
    "HSETEX K EX 999 FIELDS 1 f v", "SADD K a", "LPUSH K a", "RPUSH K a", "ZADD K 1 a", "ZINCRBY K 1 a",
    "GEOADD K 1 1 a", "XADD K * f v", "XADD K MAXLEN 0 * f v", "XGROUP CREATE K g $ MKSTREAM",
    "JSON.SET K $ 1", "JSON.MERGE K $ 1", "JSON.MSET @json $ 2 K $ 1", "SMOVE @set K a", "SMOVE @sets K a",
    "LMOVE @list K LEFT LEFT", "LMOVE @lists K LEFT LEFT", "RPOPLPUSH @lists K", "BRPOPLPUSH @lists K 1",
    "BLMOVE @list K LEFT LEFT 1", "SUNIONSTORE K @set", "SINTERSTORE K @set", "SDIFFSTORE K @set",
    "ZUNIONSTORE K 1 @zset", "ZINTERSTORE K 1 @zset", "ZDIFFSTORE K 1 @zset", "ZRANGESTORE K @zset 0 -1",
    "SORT @list STORE K", "GEOSEARCHSTORE K @zset FROMMEMBER a BYRADIUS 1 km",
    "GEORADIUS @zset 1 1 1 km STORE K", "GEORADIUSBYMEMBER @zset a 1 km STOREDIST K",
    *[form.format(name) for name in COLLECTIONS
      for form in ("RENAME @{} K", "RENAMENX @{} K", "COPY @{} K", "RESTORE K 0 <{}")]]
MAKE_STRINGS = [
    "SET K v", "SETNX K v", "SETEX K 999 v", "GETSET K v", "MSET @string w K v", "MSETNX K v", "APPEND K v",
    "INCR K", "INCRBYFLOAT K 1", "SETBIT K 1 1", "SETRANGE K 1 v", "BITFIELD K SET u8 0 1", "PFADD K a",
    "PFMERGE K", "BITOP NOT K @string", "RENAME @string K", "COPY @string K", "RESTORE K 0 <string"]


@pytest.fixture(params=["one node", "spread", "whole"])
def run(request, tmp_path, monkeypatch):
    """Give a function that returns the reply to a command. A cluster is asked at a follower."""
    if request.param == "one node":
        with closing(Rig(tmp_path, **SETTINGS)) as rig:
            yield rig.run
        return
    monkeypatch.setattr(Node, "settings", SETTINGS)
    with closing(FaultyNodes(tmp_path).use_whole_database()) as nodes:
        client = nodes.new_client(1)
        nodes.ask(client, ("SELECT", int(request.param == "whole")))
        yield lambda *words: nodes.ask(client, words)


def key_of(length):
    return "{t}".ljust(length, "k")


def fill(run):
    for name, (command, *words) in SOURCES.items():
        run("DEL", "{t}" + name)
        assert not isinstance(run(command, "{t}" + name, *words), ReplyError)


def dumps(run):
    return {name: run("DUMP", "{t}" + name) for name in SOURCES}


def words_of(line, key, payloads):
    return [key if word == "K" else payloads[word[1:]] if word[0] == "<" else word.replace("@", "{t}")
            for word in line.split()]


def in_script(run, words):
    """The script names none of its keys."""
    return run("EVAL", "return redis.pcall(unpack(ARGV))", 1, "{t}", *words)


def in_transaction(run, words):
    """A cluster refuses the entire transaction if a key is too long even for a string."""
    run("MULTI")
    run(*words)
    reply = run("EXEC")
    return reply[0] if isinstance(reply, list) else reply


@pytest.mark.parametrize("send", [lambda run, words: run(*words), in_script, in_transaction],
                         ids=["alone", "script", "transaction"])
@pytest.mark.parametrize(("lines", "length", "limit"), [
    (MAKE_COLLECTIONS, COLLECTION_KEY_MAX + 1, f"the key of a collection has at most {COLLECTION_KEY_MAX}"),
    (MAKE_COLLECTIONS + MAKE_STRINGS, KEY_MAX + 1, f"a key has at most {KEY_MAX}")],
    ids=["collection", "any"])
def test_a_key_over_the_limit_is_refused(run, send, lines, length, limit):
    fill(run)
    before = dumps(run)
    replies = {line: str(send(run, words_of(line, key_of(length), before)))[:100] for line in lines}
    assert replies == dict.fromkeys(lines, f"ERR {limit} bytes; nothing was stored")
    assert dumps(run) == before and run("DBSIZE") == len(SOURCES)


@pytest.mark.slow
@pytest.mark.parametrize(("lines", "length"), [
    (MAKE_COLLECTIONS, COLLECTION_KEY_MAX), (MAKE_STRINGS, KEY_MAX)], ids=["collection", "string"])
def test_a_key_at_the_limit_is_stored(run, lines, length):
    """Large collections are left out, since each of their items repeats the key."""
    fill(run)
    payloads = dumps(run)
    for line in [line for line in lines if not re.search("sets|lists", line)]:
        assert not isinstance(run(*words_of(line, key_of(length), payloads)), ReplyError), line
        assert run("DEL", key_of(length)) == 1, line
        if "@" in line:
            fill(run)


def test_a_sketch_is_no_exception(run):
    assert str(run("PFADD", key_of(4 << 20), "a")).startswith("ERR a key has at most")


def test_a_collection_under_a_longer_key_can_be_read_and_removed(tmp_path, monkeypatch):
    """Earlier releases have stored small ones."""
    monkeypatch.setattr(Node, "settings", SETTINGS)
    key = key_of(KEY_MAX)
    with closing(FaultyNodes(tmp_path)) as nodes:
        for making, *uses in [
                ("HSET K a 1 b 2", ("HGET K a", b"1"), ("HDEL K a", 1), ("DEL K", 1)),
                ("SADD K a b", ("SCARD K", 2), ("SMOVE K {t}other a", 1), ("SPOP K", b"b")),
                ("RPUSH K a b c", ("LPOP K", b"a"), ("LTRIM K 1 1", b"OK"), ("RENAME K {t}other", b"OK")),
                ("ZADD K 1 a 2 b", ("ZREM K a", 1), ("EXPIRE K 9", 1), ("UNLINK K", 1)),
                ("XADD K 1-1 f v", ("XLEN K", 1), ("DEL K", 1)),
                ("JSON.SET K $ 1", ("JSON.GET K", b"1"), ("JSON.DEL K", 1))]:
            nodes.ask(0, words_of(making, "{t}short", {}))
            for node in nodes.nodes:
                version = node.store.fetch_version(stored_key(0, b"{t}short"))
                node.coordinator.replica.apply_all([version.under(stored_key(0, key.encode()))])
            nodes.ask(0, "DEL {t}short")
            assert [(line, nodes.ask(1, words_of(line, key, {}))) for line, _ in uses] == uses
            assert nodes.ask(1, ("EXISTS", key)) == 0
