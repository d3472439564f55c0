"""`make cluster` keeps its users, and its console lies beneath the folder's settings."""

import pytest
import redis

from tests.e2e.local_cluster import LocalCluster, until
from tests.e2e.make_cluster import MakeCluster, console_in
from tests.e2e.server import eventually
from tests.e2e.test_console import Page
from tests.e2e.two_servers import free_port

pytestmark = pytest.mark.slow

PONG = 200, [{"value": "PONG"}]


@pytest.mark.parametrize("options", [(), pytest.param(("--standalone",), marks=pytest.mark.long)])
def test_each_change_of_a_user_outlasts_the_only_node(tmp_path, options):
    with MakeCluster(tmp_path, *options, nodes=1) as cluster:
        ask = cluster.client(1).execute_command
        for name in "kept", "deleted":
            ask("ACL", "SETUSER", name, "on", ">word", "+@all")
        assert ask("ACL SAVE")
        ask("ACL DELUSER", "deleted")
        ask("CONFIG SET", "requirepass", "unknown to make")
        cluster.kill(1)
        cluster.runs[0].wait()
        cluster.run()
        assert cluster.client(1, username="kept", password="word").acl_users() == ["default", "kept"]
        with pytest.raises(redis.AuthenticationError):
            cluster.client(1).ping()
        assert "no effect" not in cluster.log(1)


@pytest.mark.long
def test_the_settings_of_a_folder_win_and_are_remembered(tmp_path):
    def shared_users():
        return cluster.client(1, password="word").info("cluster")["shared_users"]

    cluster = MakeCluster(tmp_path, nodes=1)
    with LocalCluster(tmp_path, "--nodes", "1", "--set", "requirepass word", "--set", "cluster-partitions 16",
                      nodes=1) as plain:
        assert console_in(plain.runs[0].before) is None
        assert plain.client(1, password="word").info("cluster")["shared_users"] == "yes"
        cluster.port = plain.port
        assert console_in(until(cluster.start(), "nothing to start")) is None      # its node has none yet
        cluster.stop()
    with cluster:
        port = console_in(cluster.restart("--set", f"console-port {free_port()}"))
        assert (Page(port).ask(["PING"])[0], Page(port, "default:word").ask(["PING"])) == (401, PONG)
        eventually(lambda: shared_users() == "yes")
        printed = cluster.restart("--set", "console-port 0", "--set", "cluster-shared-users no")
        assert "no longer shared" in printed and shared_users() == "no"
        assert console_in(cluster.restart("--set", "hz 20")) is None and shared_users() == "no"
        assert "no effect" not in cluster.log(1)
