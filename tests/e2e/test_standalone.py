"""`resp-kv local --standalone`: three nodes that an application takes for one Redis, and tools do not."""

import json
from functools import partial
from types import SimpleNamespace

import pytest
import redis

from tests.e2e import forking
from tests.e2e.cluster import SMALL
from tests.e2e.local_cluster import LocalCluster
from tests.e2e.server import Node
from tests.e2e.test_backup import run
from tests.e2e.test_founding import COUNTERS, contents, fill

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with LocalCluster(tmp_path_factory.mktemp("standalone") / "cluster", "--standalone",
                      "--set", "cluster-partitions 32") as cluster:
        yield cluster


def test_every_node_looks_standalone(cluster):
    for number in cluster.numbers:
        client = cluster.client(number, protocol=3)
        info = client.info()
        assert (info["redis_mode"], info["cluster_enabled"], info["role"]) == ("standalone", 0, "master")
        assert client.execute_command("HELLO")[b"mode"] == b"standalone"
        for words in ("CLUSTER", "NODES"), ("CLUSTER", "SLOTS"), ("CLUSTER", "INFO"), ("READONLY",):
            with pytest.raises(redis.ResponseError, match="cluster support disabled"):
                client.execute_command(*words)


def test_commands_may_touch_any_keys_of_database_0(cluster):
    first, second, third = map(cluster.client, cluster.numbers)
    assert first.pipeline().rpush("a", "1", "2").sadd("b", "x").sadd("c", "x", "y").execute() == [2, 1, 2]
    assert second.sunionstore("d", "b", "c") == 2
    assert third.blmove("a", "e", 1) == b"1"
    assert first.eval("return redis.call('RENAME', 'e', 'made:' .. redis.call('LPOP', 'a'))", 0) == b"OK"
    assert second.lrange("made:2", 0, -1) == [b"1"]
    assert sorted(third.scan_iter()) == [b"b", b"c", b"d", b"made:2"]


def test_the_tools_see_three_nodes(cluster, tmp_path):
    status = json.loads(run("status", "--at", cluster.address(2), "--json"))
    assert len(status["nodes"]) == 3
    assert json.loads(run("backup", tmp_path / "backups", "--at", cluster.address(2), "--json"))["nodes"] == 3
    run("restore", tmp_path / "backups", tmp_path / "restored")
    assert json.loads((tmp_path / "restored/cluster.json").read_text())["standalone"] is True


def findings(cluster):
    shown = forking.run("doctor", "--at", cluster.address(1), "--json")
    return " ".join(json.loads(shown.stdout)["findings"])


def test_a_single_node_becomes_a_standalone_cluster(tmp_path):
    (tmp_path / "cluster").mkdir()
    with Node(tmp_path, *SMALL) as single:
        expected = fill(single)
    single.data.rename(tmp_path / "cluster/node-1")
    with LocalCluster(tmp_path / "cluster", "--standalone", "--set", "cluster-partitions 32") as cluster:
        second = SimpleNamespace(client=partial(cluster.client, 2))
        assert contents(second) == expected
        client = cluster.client(3)
        assert client.rename("hash:300", "renamed") and client.hlen("renamed") == 299
        assert client.pipeline().incr(COUNTERS[0]).incr(COUNTERS[1]).execute() == [101, 101]
        assert "database 0 is whole now" in cluster.log(1) and "CROSSSLOT" not in findings(cluster)


def test_a_standalone_cluster_with_a_spread_database_starts_and_is_named(tmp_path):
    with LocalCluster(tmp_path, "--nodes", "1", "--set", "cluster-partitions 8", nodes=1) as cluster:
        cluster.client(1).set("a", "1")
        cluster.stop()
        layout = json.loads((tmp_path / "cluster.json").read_text())
        (tmp_path / "cluster.json").write_text(json.dumps(layout | {"standalone": True}))
        cluster.run()
        assert cluster.client(1).get("a") == b"1"
        assert "founded with database 0 spread" in findings(cluster)
