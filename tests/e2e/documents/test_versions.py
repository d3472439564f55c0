"""Imports to and from a JSON module whose results differ from ours.

The results here are those of RedisJSON 2.8.3. The stand-in is told them, and a real module (stand_in.py) has
to compute them."""

import json
import random
import shutil

import pytest
import redis

from resp_kv.cli.transfer.values import document_payload
from tests.e2e.documents.stand_in import REAL_MODULE
from tests.e2e.following.harness import real, three_nodes, url
from tests.e2e.test_backup import run

pytestmark = pytest.mark.skipif(shutil.which("redis-server") is None, reason="redis-server is not installed")
DOUBLE, MISREAD = "0.9943055671991307", "0.9943055671991308"
THREE = '{"a":1,"b":2,"c":3}'
# A document, commands without their key, and the result.
CASES = [
    ('{"a":1}', "DEL $.a", "{}"),
    ('{"a":1}', "DEL $.a; SET $.b 2", '{"b":2}'),
    ("[1]", "FORGET $[0]; ARRAPPEND $ 2", "[2]"),
    (THREE, "DEL .a", '{"c":3,"b":2}'),
    (THREE, 'MERGE $ {"a":null}', '{"c":3,"b":2}'),
    ('{"a":5}', "SET $.a[?(@>1)] 0", '{"a":0}'),
    ('{"a":5}', "MSET $.a[?(@>1)] 0", '{"a":0}'),
    ('{"a":5}', "CLEAR $.a[?(@>1)]", '{"a":0}'),
    ('{"a":true}', "TOGGLE $.a[?(@==true)]", '{"a":false}'),
    ('{"a":true}', "TOGGLE .a ignored", '{"a":false}'),
    ('{"a":"s"}', 'STRAPPEND $.a[?(@=="s")] "t"', '{"a":"st"}'),
    ('{"n":9223372036854775807}', "NUMINCRBY .n 1", '{"n":-9223372036854775808}'),
    ('{"n":18446744073709551615}', "NUMMULTBY .n 1", '{"n":1.8446744073709552e19}'),
    ('{"n":2}', "NUMPOWBY .n 64", '{"n":0}'),
    ("[1,2]", "ARRPOP . x", "[1]"),
    ("[[1,2],[3,4]]", "ARRTRIM $..* 1 1", "[[2],[4]]"),
    ("[]", f"ARRINSERT $ 0 {DOUBLE}", f"[{MISREAD}]"),
    ("{}", f"SET $.a {DOUBLE}", f'{{"a":{MISREAD}}}'),
    ("{}", "SET $.a [1]x", '{"a":[1]}'),
    ("{}", "SET $.a -0", '{"a":-0.0}'),
]
SCRIPT = "for _, words in ipairs(cjson.decode(ARGV[1])) do redis.call(unpack(words)) end"


@pytest.fixture
def peer(tmp_path, with_module):
    with real(tmp_path / "peer", *with_module) as client:
        yield client


def change(source, key, case, way="plain"):
    before, lines, after = case
    commands = [[f"JSON.{name}", key, *words] for name, *words in map(str.split, lines.split(";"))]
    source.execute_command("JSON.SET", key, "$", before)
    if not REAL_MODULE:
        source.execute_command("STAND-IN.RESULT", key, after)
    pipeline = source.pipeline(transaction=way == "multi")
    for words in [["EVAL", SCRIPT, 0, json.dumps(commands)]] if way == "script" else commands:
        pipeline.execute_command(*words)
    pipeline.execute()


def change_all(source, ways):
    """Return the texts that it leaves."""
    for way in ways:
        for number, case in enumerate(CASES):
            change(source, f"{way} {number}", case, way)
    return {f"{way} {number}": case[2] for way in ways for number, case in enumerate(CASES)}


def texts(client, keys):
    return {key: (client.execute_command("JSON.GET", key) or b"").decode() for key in keys}


def test_every_write_alone_in_a_transaction_and_in_a_script(peer, follow, tmp_path):
    with three_nodes(tmp_path, "spread") as cluster:
        tool = follow(peer, cluster[0]).wait_until_safe()
        expected = change_all(peer, ["plain", "multi", "script"])
        tool.switch()
        assert texts(cluster[1].client(), expected) == texts(peer, expected) == expected


@pytest.mark.skipif(bool(REAL_MODULE), reason="Redis 6.2 does not start with RedisJSON 2.8")
def test_scripts_that_are_replicated_as_they_are(node, follow, tmp_path, with_module):
    with real(tmp_path / "old", *with_module, "--lua-replicate-commands", "no", server="redis-6.2") as source:
        tool = follow(source, node).wait_until_safe()
        expected = change_all(source, ["script"])
        tool.switch()
        assert texts(node.client(), expected) == texts(source, expected) == expected


def test_no_switch_until_the_results_are_copied(peer, node, follow):
    """They outlast a kill, and commands on a key that only the source still has do not stop the import."""
    client = node.client()
    peer.execute_command("ACL", "SETUSER", "default", "-dump")
    tool = follow(peer, node).wait_until_safe()
    peer.restore("restored", 0, document_payload(DOUBLE.encode()))
    peer.execute_command("JSON.SET", "exact", "$", '{"price":4.5,"id":"1e5"}')
    for key in "old", "long":
        change(peer, key, CASES[0])
    peer.execute_command("JSON.SET", "long", "$.a", json.dumps("x" * (5 << 20)))
    peer.pipeline().rename("old", "new").expire("new", 10_000).execute()
    tool.catch_up(peer)
    complaint = follow(peer, node, "--switch").failure()
    assert "4 keys may differ" in complaint and "exact in" not in complaint
    tool.kill()
    peer.execute_command("ACL", "SETUSER", "default", "+dump")
    follow(peer, node, "--switch").succeeds()
    assert texts(client, client.keys()) == texts(peer, peer.keys()) and client.ttl("new") > 0
    assert texts(client, ["new", "restored"]) == {"new": "{}", "restored": MISREAD}


def test_warnings_of_what_was_not_copied(peer, node, follow):
    peer.execute_command("ACL", "SETUSER", "default", "-dump")
    tool = follow(peer, node).wait_until_safe()
    change(peer, "d", CASES[0])
    with pytest.raises(redis.ResponseError):
        peer.execute_command("JSON.ARRINSERT", "d")
    tool.wait_for(lambda: "JSON.ARRINSERT has failed" in tool.errors.read_text())
    tool.catch_up(peer)
    tool.kill()
    assert "1 keys may differ" in follow(peer, node, "--detach").succeeds().errors.read_text()


def test_doubles_that_redis_misreads_are_named_and_hide_no_change(peer, node):
    client = node.client()
    for near in "0.5", "0.5000000000000001":
        client.execute_command("JSON.MSET", "misread", "$", f"[{DOUBLE},{near}]", "fine", "$", f"[{near}]")
        complaint = run("import", url(node), "--to", peer.url, "--delete", code=1)
        assert "1 documents differ in the last digits of floating-point numbers: misread. " in complaint
        assert texts(peer, ["misread", "fine"]) == {"misread": f"[{MISREAD},{near}]", "fine": f"[{near}]"}
    peer.execute_command("ACL", "SETUSER", "default", "-restore")
    assert "1 keys were not copied" in run("import", url(node), "--to", peer.url, "--delete", code=1)


def drawn_write(chance, key):
    def value(depth=0):
        if depth == 2 or chance.random() < 0.4:
            return chance.choice([None, True, "é", 0, 7, -1, 2 ** 63, 4.5, 1.0, 1e300, chance.random()])
        members = {name: value(depth + 1) for name in chance.sample("abc", chance.randrange(4))}
        return members if chance.random() < 0.7 else list(members.values())

    steps = [".a", ".b", ".c"] * 3 + ["[0]", "[-5]", "[1:]", ".*", "..a", "..*", "[?(@>0)]", "[?(@.a)]"]
    path = chance.choice(["$", "$", ""]) + "".join(chance.choices(steps, k=chance.randrange(3))) or "."
    text, index = json.dumps(value()), chance.randrange(-3, 4)
    name, *words = chance.choice([
        ("SET", text), ("SET", text, "NX"), ("SET", text, "XX"), ("MSET", text), ("MERGE", text), ("DEL",),
        ("CLEAR",), ("TOGGLE",), ("STRAPPEND", '"x"'), ("NUMINCRBY", index), ("NUMMULTBY", 0.1),
        ("ARRAPPEND", text), ("ARRINSERT", 0, text), ("ARRPOP", index), ("ARRTRIM", index, 1)])
    if name in ("SET", "MSET", "MERGE"):   # RedisJSON 2.8 crashes when these replace nested matches
        path = path.replace("..", ".")
    start = json.dumps({"a": {"a": True, "b": "s", "c": [1, 2]}, "b": value(1), "c": 5})
    return [("JSON.SET", key, "$", start, "NX"), (f"JSON.{name}", key, path, *words)]


@pytest.mark.long
@pytest.mark.skipif(not REAL_MODULE, reason="REDIS_JSON_MODULE is not set")
def test_drawn_writes_and_the_way_back(peer, node, follow):
    """A key that a failed command has changed is left out, since the source does not replicate that."""
    chance, failed, client = random.Random(1), set(), node.client()
    tool = follow(peer, node).wait_until_safe()
    for _ in range(8000):
        key, pipeline = b"%d" % chance.randrange(5000), peer.pipeline(transaction=chance.random() < 0.2)
        start, write = drawn_write(chance, key)
        pipeline.execute_command(*start).dump(key).execute_command(*write).dump(key)
        _, before, reply, after = pipeline.execute(raise_on_error=False)
        if isinstance(reply, redis.ResponseError) and before != after:
            failed.add(key)
    tool.switch()
    keys = {*client.keys(), *peer.keys()} - failed
    assert texts(client, keys) == texts(peer, keys)
    client.flushall()
    doubles = [chance.random() * 10.0 ** chance.randrange(-320, 308) for _ in range(50_000)]
    client.execute_command("JSON.SET", "doubles", "$", json.dumps(doubles))
    complaint = run("import", url(node), "--to", peer.url, "--merge", code=1)
    assert "1 documents differ in the last digits" in complaint
