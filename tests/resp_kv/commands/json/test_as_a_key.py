"""A document is a key like others, also on a cluster and after a split."""

import json
import random

import pytest

from tests.resp_kv.commands.hashes.servers import ThreeNodes, fill, numbered
from tests.resp_kv.commands.hashes.test_field_expiry_splits import Split
from tests.resp_kv.replicated import parsed
from tests.resp_kv.routing.whole import executed

WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"
CALL = "return redis.call(unpack(ARGV))"


def large_text():
    return json.dumps({"n": 0, "pad": random.Random(1).randbytes(25_000).hex()},
                      separators=(",", ":")).encode()


def allow_large(server):
    for node in [node.rig.node for node in server.nodes] if isinstance(server, ThreeNodes) else [server.node]:
        node.keyspaces[0].shared.pair_bytes_max = 1 << 20


def test_commands_on_keys(server):
    server("JSON.SET {k}d $ [1]")
    server("SET {k}s 1")
    assert server("TYPE {k}d") == b"ReJSON-RL" and server("OBJECT ENCODING {k}d") == b"raw"
    for name in "ReJSON-RL", "rejson-rl":
        assert server("EVAL", CALL, 1, "{k}d", "SCAN", 0, "COUNT", 100_000, "TYPE", name)[1] == [b"{k}d"]
    assert server("PEXPIRE {k}d 5000") == server("COPY {k}d {k}copy") == 1
    assert server("RENAME {k}copy {k}s") == server("JSON.SET {k}s $ [2]") == b"OK"
    assert server("JSON.ARRAPPEND {k}s . 3") == 2 and server("PTTL {k}s") == 5000
    assert server("JSON.MGET {k}d {k}s {k}copy .") == [b"[1]", b"[2,3]", None]
    server.advance(5000)
    assert server("JSON.GET {k}d") is None and server("JSON.SET {k}d $ 1 NX") == b"OK"
    assert server("TTL {k}d") == -1
    assert server("SET {k}d text") == b"OK" and server("TYPE {k}d") == b"string"


def test_other_types(server):
    server("JSON.SET {k}d $ [1]")
    server("HSET {k}h", "", "[1]")
    server("SET {k}s [1]")
    for line in "GET {k}d", "HGETALL {k}d", "HSET {k}d a 1", "LPUSH {k}d a", "SORT {k}d", "INCR {k}d":
        assert server(line) == WRONG_TYPE, line
    for key in "{k}h", "{k}s":
        for line in "GET {}", "SET {} $ 1", "DEL {}", "ARRLEN {}", "MERGE {} $ 1", "MSET {{k}}d $ 2 {} $ 1":
            assert server("JSON." + line.format(key)) == WRONG_TYPE, line
    assert server("JSON.GET {k}d") == b"[1]"


@pytest.mark.parametrize("before", ["nothing", "a large hash"])
def test_a_large_document(server, before):
    """On a cluster, a key that has held a large collection keeps the items of the next one apart, too."""
    allow_large(server)
    text = large_text()
    if before != "nothing":
        fill(server, "{k}d", numbered(300))
        server("DEL {k}d")
    assert server("JSON.SET {k}d $", text) == b"OK"
    assert len(text) < server("MEMORY USAGE {k}d") < len(text) + 500
    assert server("JSON.NUMINCRBY {k}d n 5") == b"5" and server("EXPIRE {k}d 100") == 1
    assert server("COPY {k}d {k}copy") == 1 and server("RENAME {k}d {k}moved") == b"OK"
    assert server("RESTORE {k}d 0", server("DUMP {k}moved")) == b"OK"
    assert server("JSON.MGET {k}d {k}copy {k}moved .") == [text.replace(b":0,", b":5,")] * 3
    assert server("JSON.DEL {k}d") == 1 and server("EXISTS {k}d") == 0


def test_a_change_of_one_path_logs_about_what_it_changes(alone, tmp_path):
    def logged_bytes():
        alone.rig.engine.commit()
        return sum(len(path.read_bytes().rstrip(b"\0")) for path in tmp_path.glob("*.log"))

    alone("JSON.SET d $", large_text())
    before = logged_bytes()
    for number in range(20):
        alone("JSON.NUMINCRBY d n 7")
        alone(f"JSON.SET d $.m{number} true")
    assert 0 < logged_bytes() - before < 40 * 200


def test_transactions_and_scripts(server):
    server("JSON.SET d $ [1]")
    assert executed(server.client, "JSON.ARRAPPEND d . 2", "JSON.TOGGLE d $", "JSON.GET d") == [2, [None],
                                                                                                b"[1,2]"]
    assert server("EVAL", CALL, 1, "d", "JSON.NUMINCRBY", "d", "$[*]", 1) == b"[2,3]"
    assert "read-only" in server("EVAL_RO", CALL, 1, "d", "JSON.DEL", "d")
    for change, outcome in ("JSON.ARRPOP d", None), ("JSON.DEL d $[5]", [1]):
        server("WATCH d")
        server.new_client().run(*change.split())
        assert executed(server.client, "JSON.ARRLEN d") == outcome


def test_events_and_tracking(alone):
    listener, reader = alone.new_client(), alone.new_client()
    alone("CONFIG SET notify-keyspace-events Kdg")
    listener.run("SUBSCRIBE", "__keyspace@0__:d")
    for line in "HELLO 3", "CLIENT TRACKING ON", "JSON.GET d":
        reader.run(*line.split())
    for line in ("SET d $ [[],1]", "SET d $ 1 NX", "ARRPOP d $[0]", "NUMINCRBY d $[1] 0", "TOGGLE d $",
                 "MSET d $[1] 2", "FORGET d $[0]", "DEL d"):
        alone(f"JSON.{line}")
    assert [event for _, _, event in parsed(listener.connection.take_output())] == [
        b"json.set", b"json.numincrby", b"json.mset", b"json.del", b"json.del"]
    assert b"invalidate" in reader.connection.take_output()


def test_what_libraries_and_users_look_for(alone):
    assert alone("MODULE LIST") == [[b"name", b"ReJSON", b"ver", 80800, b"path", b"", b"args", []]]
    assert b"\nmodule:name=ReJSON,ver=80800," in alone("INFO")
    for line in "JSON.MSET a $ 1 b $ 2", "JSON.MGET a b $":
        assert alone(f"COMMAND GETKEYS {line}") == [b"a", b"b"]
    assert alone("COMMAND GETKEYS JSON.DEBUG MEMORY a") == [b"a"]
    assert sorted(alone("COMMAND LIST FILTERBY MODULE ReJSON")) == sorted(alone("ACL CAT json"))
    alone("ACL SETUSER u on nopass ~d* +@json -@write")
    assert alone("ACL DRYRUN u JSON.GET d") == b"OK"
    for line in "JSON.SET d $ 1", "JSON.MGET d other $", "GET d":
        assert b"no permissions" in alone(f"ACL DRYRUN u {line}")
    assert alone("FT.SEARCH") == "ERR unknown command 'FT.SEARCH': resp-kv has JSON, but not search (FT.*)"
    assert alone("bf.add f x").endswith("but not Bloom filters (BF.*)")


@pytest.mark.parametrize(("earlier", "later", "outcome"), [
    ("JSON.SET d a 1", "JSON.NUMINCRBY d b 2", b'{"a":0,"b":2}'),
    ("JSON.SET d a 1", "DEL d", b'{"a":1,"b":0}'),
    ("JSON.DEL d", "JSON.SET d a 1", b'{"a":1,"b":0}'), ("JSON.DEL d", "EXPIRE d 100", None)])
def test_after_a_split_at_one_the_later_document_wins_whole(tmp_path, earlier, later, outcome):
    split = Split(tmp_path, 0)
    split.server('JSON.SET d $ {"a":0,"b":0}')
    split.cut()
    split.write(0, earlier)
    split.write(1, later)
    split.heal()
    assert [side.run_patiently("JSON.GET", "d") for side in split.sides] == [outcome] * 2
    split.server.close()
