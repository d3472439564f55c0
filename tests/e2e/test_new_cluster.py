"""An empty folder without other seeds founds a cluster only when it is told so for that start."""

import shutil

import pytest
import redis

from resp_kv.shell import new_cluster
from tests.e2e import forking
from tests.e2e.cluster import Cluster, accepted
from tests.e2e.local_cluster import LocalCluster
from tests.e2e.server import eventually
from tests.e2e.test_processes import new_pair

WAITS = "start once with --new-cluster"
FEW = ("--cluster-partitions", "4")


@pytest.fixture(autouse=True)
def _not_told(monkeypatch):
    monkeypatch.delenv(new_cluster.VARIABLE)


def check_waits(node):
    eventually(lambda: WAITS in node.log)
    with pytest.raises(redis.ResponseError, match=WAITS):
        node.client().set("lost", "1")


def test_an_empty_folder_waits_and_a_member_refuses_the_option(make_node):
    node = make_node("--cluster-enabled", "yes", *FEW)
    check_waits(node)
    node.stop()
    node.start(new_cluster.OPTION)
    assert node.client().set("kept", "1") and node.stop() == 0
    with pytest.raises(RuntimeError, match="belongs to a cluster already"):
        node.start(new_cluster.OPTION)


@pytest.mark.long
@pytest.mark.parametrize("seed", ["", "localhost"])
def test_a_first_node_that_has_lost_its_disk_waits_for_its_cluster(tmp_path, seed):
    with Cluster(tmp_path, *FEW, nodes=1, start=False) as cluster:
        first = cluster[0]
        first.options += ("--cluster-seeds", seed and f"{seed}:{first.port + 10_000}")
        cluster.start(0, new_cluster.OPTION)
        first.client().set("kept", "1")
        for number in 1, 2:
            cluster.nodes.append(cluster.newcomer(f"joiner{number}"))
            cluster.start(number)
        eventually(lambda: forking.run("status", "--at", f"127.0.0.1:{first.port}").returncode == 0)
        for node in cluster.nodes:
            node.stop()
        shutil.rmtree(first.data)
        first.start()
        check_waits(first)
        cluster.mend()
        assert eventually(lambda: accepted(lambda: first.client().get("kept"))) == b"1"


@pytest.mark.long
def test_a_node_that_was_given_the_option_restarts_itself(make_node):
    node = make_node("--cluster-enabled", "yes", *FEW, new_cluster.OPTION)
    assert node.client().set("kept", "1")
    done = forking.run("cluster", "restart", "--at", f"127.0.0.1:{node.port}")
    assert done.returncode == 0 and node.client().get("kept") == b"1", done.stderr


@pytest.mark.long
def test_processes_need_the_option_only_with_a_secret(tmp_path):
    with new_pair(tmp_path / "alone") as node:
        assert node.client().set("a", "1")
    node = new_pair(tmp_path / "joinable", "--cluster-secret", "s" * 32)
    node.start(wait=False)
    try:
        eventually(lambda: WAITS in node.log)
        node.stop()
        node.start(new_cluster.OPTION)
        assert eventually(lambda: accepted(lambda: node.client().set("a", "1")))
    finally:
        node.stop()


@pytest.mark.long
def test_a_local_cluster_of_one_needs_no_option(tmp_path):
    with LocalCluster(tmp_path, "--nodes", "1", nodes=1) as cluster:
        assert cluster.client(1).set("a", "1")
