"""Field deadlines in real servers: restarts, a lost node, export and backups."""

import pytest
import redis

from tests.e2e.local_cluster import LocalCluster
from tests.e2e.moving_in.sources import YEAR_2100_MS, program
from tests.e2e.server import Node, eventually
from tests.e2e.test_backup import run
from tests.e2e.two_servers import TIMEOUT_S, redis_server


def test_deadlines_outlast_a_restart_and_expiry_is_announced(tmp_path):
    fields = [f"f{number}" for number in range(1000)]
    with Node(tmp_path) as node, node.client() as client:
        client.hset("h", mapping=dict.fromkeys([*fields, "later", "lasting"], 1))
        client.execute_command("HEXPIRE", "h", 3600, "FIELDS", 1, "later")
        client.execute_command("HPEXPIRE", "h", 300, "FIELDS", len(fields), *fields)
        assert node.stop() == 0
    events = "--notify-keyspace-events", "Kgh"
    with Node(tmp_path, *events) as node, node.client() as client:
        with client.pubsub() as listener:
            listener.subscribe("__keyspace@0__:last")
            assert listener.get_message(timeout=TIMEOUT_S)["type"] == "subscribe"
            client.execute_command("HSETEX", "last", "PX", 400, "FIELDS", 1, "a", 1)
            assert [listener.get_message(timeout=TIMEOUT_S)["data"] for _ in range(4)] == [
                b"hset", b"hexpire", b"hexpired", b"del"]
        assert client.hgetall("h") == {b"later": b"1", b"lasting": b"1"}
        assert 3000 < client.execute_command("HTTL", "h", "FIELDS", 1, "later")[0] <= 3600


def deadlines(client, key):
    fields = sorted(client.hkeys(key))
    return dict(zip(fields, client.execute_command("HPEXPIRETIME", key, "FIELDS", len(fields), *fields),
                    strict=True))


def fill(client):
    """Return {key: {field: deadline}} of a small and a large hash, each with an expired field."""
    for key, size in (("small", 3), ("large", 500)):
        client.hset(key, mapping=dict.fromkeys([*range(size), "gone", "lasting"], 1))
        client.execute_command("HPEXPIREAT", key, YEAR_2100_MS, "FIELDS", size, *range(size))
        client.execute_command("HPEXPIRE", key, 1, "FIELDS", 1, "gone")
        eventually(lambda key=key: not client.hexists(key, "gone"))
    return {key: deadlines(client, key) for key in ("small", "large")}


def test_export_and_import(node, tmp_path):
    client, url = node.client(), f"redis://127.0.0.1:{node.port}"
    held = fill(client)
    run("export", tmp_path / "dump.rdb", "--from", url)
    client.flushall()
    run("import", tmp_path / "dump.rdb", "--to", url)
    assert {key: deadlines(client, key) for key in held} == held
    assert (tmp_path / "dump.rdb").read_bytes().startswith(b"REDIS0012")
    if program("redis-8.8").exists():
        with redis_server(tmp_path, program=program("redis-8.8")) as port, redis.Redis(port=port) as theirs:
            assert {key: deadlines(theirs, key) for key in held} == held


@pytest.mark.long
def test_a_cluster_is_backed_up_and_loses_its_coordinator(node, tmp_path):
    keys = [f"key{number}" for number in range(12)]
    with LocalCluster(tmp_path / "cluster") as cluster:
        client = cluster.client(1)
        held = fill(client)
        run("backup", tmp_path / "backups", "--at", cluster.address(1))
        client.config_set("notify-keyspace-events", "Eh")
        with client.pubsub() as listener:
            listener.subscribe("__keyevent@0__:hexpired")
            assert listener.get_message(timeout=TIMEOUT_S)["type"] == "subscribe"
            for key in keys:
                client.hset(key, "lasting", 1)
                client.execute_command("HSETEX", key, "EX", 5, "FIELDS", 1, "a", 1)
            cluster.kill(2)
            assert {listener.get_message(timeout=TIMEOUT_S)["data"].decode() for _ in keys} == set(keys)
            assert listener.get_message(timeout=1) is None
    run("restore", tmp_path / "backups", "--to", f"redis://127.0.0.1:{node.port}")
    assert {key: deadlines(node.client(), key) for key in held} == held
