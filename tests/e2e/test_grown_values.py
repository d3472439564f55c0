"""Values that have grown to a node's limits come back under the same settings, in every way."""

import contextlib

import pytest
import redis

from resp_kv.cli.transfer.values import Value, is_same
from tests.e2e.conftest import PATIENT, long_cases
from tests.e2e.following.harness import three_nodes, url
from tests.e2e.server import Node
from tests.e2e.test_backup import run

PAIR_BYTES = 600_000
LIMITS = ("--max-pair-bytes", str(PAIR_BYTES), "--max-expanded-bytes", "1mb", "--max-reply-bytes", "1mb")


@pytest.fixture
def server(request, tmp_path):
    if request.param == "alone":
        with Node(tmp_path, *PATIENT, *LIMITS) as node:
            yield node
    else:
        with three_nodes(tmp_path, request.param, *LIMITS) as cluster:
            yield cluster[0]


def largest(write, size=PAIR_BYTES):
    """Call `write` with the longest word that the node takes."""
    for length in range(size, size - 100, -1):
        with contextlib.suppress(redis.ResponseError):
            return write("x" * length)
    raise AssertionError("the node takes none")


def grow_documents(ask):
    ask("JSON.MSET", "series", "$", "[]", "deep", "$", "[" * 127 + "]" * 127, "members", "$", "{}")
    for number in range(8):
        ask("JSON.ARRAPPEND", "series", "$", str([21] * 9000))
        ask("JSON.ARRAPPEND", "deep", "$" + "[0]" * 126, str([0.1] * 9000))
        ask("JSON.SET", "members", f"$.m{number}", "{" + ",".join(f'"{n}":0' for n in range(4000)) + "}")
    room = PAIR_BYTES - len(ask("JSON.GET", "series"))
    largest(lambda word: ask("JSON.ARRAPPEND", "series", "$", f'"{word}"'), room)


def grow_others(client):
    largest(lambda word: client.append("appended", word))
    largest(lambda word: client.setrange("zeros", len(word), "x"))
    largest(lambda word: client.setbit("bits", 8 * len(word), 1))
    for name in "abc":
        largest(lambda word, name=name: client.hset("hash", name, word))
        largest(lambda word, name=name: client.sadd("set", name + word))
        largest(lambda word, name=name: client.zadd("zset", {name + word: 1}))
        largest(lambda word, name=name: client.xadd("stream", {name: word}))
        largest(lambda word, name=name: client.rpush("list", name + word))
    client.lpush("list", *range(50))


def holds(client, key, payload):
    """The order of the items in a payload may differ."""
    return is_same(Value(key, client.dump(key)).decoded(), Value(key, payload).decoded(), 0, lambda: 0)


@pytest.mark.parametrize("server", ["alone", *long_cases("standalone", "spread")], indirect=True)
def test_every_way_back(server, tmp_path):
    client = server.client(protocol=2)
    grow_documents(client.execute_command)
    grow_others(client)
    payloads = {key: client.dump(key) for key in client.keys("*")}
    run("backup", tmp_path / "backups", "--at", f"127.0.0.1:{server.port}")
    run("export", tmp_path / "all.rdb", "--from", url(server))
    (tmp_path / "other").mkdir()
    with Node(tmp_path / "other", *LIMITS) as other:
        run("import", url(server), "--to", url(other))
        ways = {
            "RESTORE": lambda: [client.restore(key, 0, payload) for key, payload in payloads.items()],
            "a file": lambda: run("import", tmp_path / "all.rdb", "--to", url(server)),
            "a backup": lambda: run("restore", tmp_path / "backups", "--to", url(server)),
            "a server": lambda: run("import", url(other), "--to", url(server)),
            "MIGRATE": lambda: other.client().migrate("127.0.0.1", server.port, list(payloads), 0, 60_000)}
        for name, way in ways.items():
            client.flushall()
            way()
            assert not [key for key, payload in payloads.items() if not holds(client, key, payload)], name
    for key, payload in payloads.items():
        assert client.copy(key, key, destination_db=1) and holds(server.client(db=1), key, payload), key
