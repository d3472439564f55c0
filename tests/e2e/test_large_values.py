"""Values up to the default limit on real nodes: through every way by which data reaches a replica."""

import random
import shutil

import pytest

from tests.e2e.cluster import Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.local_cluster import END_S
from tests.e2e.server import Node, eventually
from tests.e2e.test_backup import run

pytestmark = pytest.mark.slow

MB = 1 << 20
STRING = random.Random(1).randbytes(16 * MB - len("string"))
ITEM = random.Random(2).randbytes(MB)
OPTIONS = (*PATIENT, "--cluster-partitions", "4", "--repair-rate-limit", "0")


def fill(client):
    client.set("string", STRING)
    client.hset("hash", mapping={"small": "1", "large": ITEM, ITEM: "long name"})
    client.rpush("list", ITEM, "small")
    client.sadd("set", ITEM, "small")
    client.zadd("zset", {ITEM: 1, "small": 2})
    client.eval("redis.call('XADD', KEYS[1], '1-1', 'f', ARGV[1])", 1, "stream", ITEM)
    client.pipeline().xadd("stream", {"f": ITEM}, "2-1").execute()


def damaged_keys(client):
    """Names only: a failed comparison would print megabytes."""
    intact = {
        "string": client.get("string") == STRING,
        "hash": client.hgetall("hash") == {b"small": b"1", b"large": ITEM, ITEM: b"long name"},
        "list": client.lrange("list", 0, -1) == [ITEM, b"small"],
        "set": client.smembers("set") == {ITEM, b"small"},
        "zset": client.zrange("zset", 0, -1) == [ITEM, b"small"],
        "stream": client.xrange("stream") == [(b"1-1", {b"f": ITEM}), (b"2-1", {b"f": ITEM})],
    }
    return [key for key, is_intact in intact.items() if not is_intact]


def damaged_when_alone(cluster, number):
    """What a node's own replica lacks: all others are killed."""
    others = [other for other in range(len(cluster)) if other != number]
    for other in others:
        cluster.kill(other)
    cluster.wait_for_loss(*others)
    client = cluster[number].client(single_connection_client=True)
    client.execute_command("KV.CONSISTENCY", "READ", "ONE")
    return damaged_keys(client)


def count_of_hints(node):
    return sum(row[b"count"] for row in node.client(protocol=3).execute_command("KV.HINTS"))


def is_repaired(node):
    progress = node.client(protocol=3).execute_command("KV.REPAIR")
    return not any(progress[b"partitions_" + state] for state in (b"waiting", b"comparing", b"refilling"))


@pytest.fixture
def three(tmp_path):
    with Cluster(tmp_path, *OPTIONS) as cluster:
        yield cluster


def test_replication_hints_and_a_restart(three):
    three.kill(2)
    three.wait_for_loss(2)
    fill(three[0].client())
    assert damaged_keys(three[1].client()) == []
    three.start(2)
    eventually(lambda: count_of_hints(three[0]) + count_of_hints(three[1]) == 0, END_S)
    three.kill(2)
    three.start(2)
    assert damaged_when_alone(three, 2) == []


@pytest.mark.long
def test_anti_entropy_refills_a_lost_disk(three):
    fill(three[1].client())
    three.catch_up()
    three.kill(2)
    for path in three[2].data.iterdir():
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    three.start(2)
    eventually(lambda: is_repaired(three[2]), END_S)
    assert damaged_when_alone(three, 2) == []


@pytest.mark.long
def test_read_repair(three):
    for client in three.clients():
        client.config_set("hint-bytes-max", "1mb")
        client.config_set("repair-rate-limit", "1")
    three.kill(2)
    three.wait_for_loss(2)
    three[0].client().set("string", STRING)
    three.start(2)
    three[0].client().execute_command("KV.GET", "string", "LEVEL", "ALL")
    three.catch_up()
    assert "string" not in damaged_when_alone(three, 2)


@pytest.mark.long
def test_a_move_to_a_new_node(tmp_path):
    with Cluster(tmp_path, *OPTIONS, "--replication-factor", "1", nodes=1) as cluster:
        fill(cluster[0].client())
        cluster.nodes.append(cluster.newcomer("second"))
        cluster.start(1)
        run("cluster", "leave", "--at", f"127.0.0.1:{cluster[0].port}", "--force")
        cluster[0].process.wait(END_S)
        assert damaged_keys(cluster[1].client()) == []


@pytest.mark.long
def test_a_backup_of_a_cluster_restores_to_one_node_and_back(three, tmp_path):
    fill(three[0].client())
    run("backup", tmp_path / "of three", "--at", f"127.0.0.1:{three[0].port}")
    (tmp_path / "one").mkdir()
    with Node(tmp_path / "one") as one:
        run("restore", tmp_path / "of three", "--to", f"redis://127.0.0.1:{one.port}")
        one.kill()
        one.start()
        assert damaged_keys(one.client()) == []
        run("backup", tmp_path / "of one", "--at", f"127.0.0.1:{one.port}")
    three.flush()
    run("restore", tmp_path / "of one", "--to", f"redis://127.0.0.1:{three[1].port}")
    assert damaged_keys(three[2].client()) == []
