"""A real server that starts with the dump shows what the nodes show."""

import pytest
import redis

from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT, tool
from tests.e2e.dumps.fetching import dump, installed, loaded, parsed, run_cli
from tests.e2e.moving_in.sources import EVERYWHERE, SINCE_REDIS_7_4, YEAR_2100_MS, observed
from tests.e2e.server import Node, eventually
from tests.e2e.test_processes import new_pair

MANY = range(700)
LONG_NAME = b"n" * 20_000                  # it moves from the key of its record into the value
LARGE = [
    ("RPUSH", "large list", *MANY), ("LPUSH", "large list", "first"), ("LREM", "large list", 0, 7),
    ("LINSERT", "large list", "BEFORE", 350, "between"),
    ("SADD", "large set", "dead", *MANY), ("DEL", "large set"), ("SADD", "large set", LONG_NAME, *MANY),
    ("SREM", "large set", 5),
    ("ZADD", "large zset", *[word for n in MANY for word in (n / 7, n)]), ("ZINCRBY", "large zset", 2, 3),
    ("HSET", "{a}old", LONG_NAME, "v", *[word for n in MANY for word in (n, n)]),
    ("HINCRBY", "{a}old", 1, 5), ("RENAME", "{a}old", "{a}new"), ("PEXPIREAT", "{a}new", YEAR_2100_MS),
    ("HSET", "large session", *[word for n in MANY for word in (n, f"v{n}")]),
    ("HPEXPIREAT", "large session", YEAR_2100_MS + 3, "FIELDS", 300, *range(300)),
    ("HPEXPIRE", "large session", 1, "FIELDS", 1, 699),
    *[("XADD", "large stream", f"{n}-1", "n", n) for n in range(1, 250)],
    ("XGROUP", "CREATE", "large stream", "g", 0),
    ("XREADGROUP", "GROUP", "g", "ann", "COUNT", 120, "STREAMS", "large stream", ">"),
    ("XACK", "large stream", "g", "2-1"), ("XDEL", "large stream", "3-1", "249-1"),
    *[("XADD", "untouched stream", f"{n}-1", "n", n) for n in range(1, 100)],
    ("SET", "long string", bytes(range(256)) * 3000), ("INCRBY", "counter", 5), ("KV.SET", "causal", "v"),
    ("SET", "deleted", 1), ("DEL", "deleted"), ("SET", "expired", 1, "PX", 1),
]


@pytest.fixture(scope="module", params=[
    "one node", "default cluster", pytest.param("standalone cluster", marks=pytest.mark.long),
    pytest.param("five nodes", marks=pytest.mark.long), pytest.param("processes", marks=pytest.mark.long)])
def nodes(request, tmp_path_factory):
    folder, options = tmp_path_factory.mktemp("nodes"), (*PATIENT, "--max-pair-bytes", "1mb")
    if request.param in ("one node", "processes"):
        with (Node if request.param == "one node" else new_pair)(folder, *options) as node:
            yield filled([node])
        return
    count = 5 if request.param == "five nodes" else 3
    options += ("--cluster-standalone", "yes") * (request.param == "standalone cluster")
    with Cluster(folder, *options, *FEW_PARTITIONS, nodes=count) as cluster:
        yield filled(cluster.nodes)


def filled(nodes):
    for database in (0, 3):
        client = nodes[0].client(db=database)
        client.set("flushed", 1)
        client.flushdb()
        for command in EVERYWHERE + LARGE:
            client.execute_command(*command)
        client.save()
        for command in SINCE_REDIS_7_4[:-1]:
            client.execute_command(*command)
        eventually(lambda client=client: client.hget("large session", 699) is None)
    nodes[0].client().execute_command(*SINCE_REDIS_7_4[-1])
    return nodes


def test_redis_shows_the_same_whichever_node_was_asked(nodes, tmp_path):
    expected = observed(nodes[0].port)
    for node in nodes:
        with loaded(dump(node, tmp_path / "dump.rdb"), installed("redis-8.8")) as port:
            assert observed(port) == expected
            with redis.Redis(port=port) as client:
                assert client.fcall("price", 0) == 7
                for key in ("large stream", "untouched stream"):
                    ours, theirs = node.client().xinfo_stream(key), client.xinfo_stream(key)
                    for name in ("length", "entries-added", "max-deleted-entry-id"):
                        assert ours[name] == theirs[name]
        assert "internal error" not in node.log            # which a second try would hide


def test_only_the_functions(nodes, tmp_path):
    assert run_cli(nodes[-1].port, "--functions-rdb", tmp_path / "dump.rdb").returncode == 0
    with loaded(tmp_path / "dump.rdb", tool("redis-server")) as port, redis.Redis(port=port) as client:
        assert client.fcall("price", 0) == 7 and client.info("keyspace") == {}


@pytest.mark.parametrize("server", ["redis-7.4", "valkey-9.1"])
def test_other_servers_load_it(node, tmp_path, server):
    for command in EVERYWHERE:
        node.client().execute_command(*command)
    with loaded(dump(node, tmp_path / "dump.rdb"), installed(server)) as port:
        assert observed(port) == observed(node.port)


def test_without_streams_redis_7_0_loads_it(node, tmp_path):
    for command in EVERYWHERE:
        if not command[0].startswith("X"):
            node.client().execute_command(*command)
    assert dump(node, tmp_path / "dump.rdb").read_bytes().startswith(b"REDIS0010")
    with loaded(tmp_path / "dump.rdb", tool("redis-server")) as port:
        assert observed(port) == observed(node.port)


def test_swapped_databases(node, tmp_path):
    client = node.client()
    client.set("a", "1")
    client.swapdb(0, 2)
    assert parsed(dump(node, tmp_path / "dump.rdb"))[0] == {(2, b"a"): b"1"}
