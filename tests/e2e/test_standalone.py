"""`resp-kv local --standalone`: three nodes that an application takes for one Redis, and tools do not."""

import json

import pytest
import redis

from tests.e2e.local_cluster import LocalCluster
from tests.e2e.test_backup import run

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with LocalCluster(tmp_path_factory.mktemp("standalone") / "cluster", "--standalone") as cluster:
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


def test_users_are_changed_on_all_nodes(cluster):
    first, second, third = map(cluster.client, cluster.numbers)
    first.execute_command("ACL SETUSER app on >word ~* +@all")
    app = cluster.client(cluster.numbers[1], username="app", password="word")
    assert app.acl_whoami() == "app" and third.acl_getuser("app") is not None
    with pytest.raises(redis.ResponseError, match="^Error in ACL SETUSER modifier"):
        first.execute_command("ACL SETUSER app nonsense")
    assert third.acl_deluser("app") == 1 and second.acl_getuser("app") is None
    with pytest.raises(redis.AuthenticationError):
        app.ping()
    first.config_set("requirepass", "word")
    assert second.acl_getuser("default")["passwords"] and first.config_set("requirepass", "")
    assert not third.acl_getuser("default")["passwords"]
