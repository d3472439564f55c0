"""`resp-kv cluster restart` and other tools on three nodes, while clients go on."""

import json
import sys
import threading

import pytest
import redis

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("rolling"), *FEW_PARTITIONS) as cluster:
        yield cluster


def resp_kv(cluster, *words):
    return forking.run(*words, "--at", f"127.0.0.1:{cluster[0].port}", timeout=280)


class Client(threading.Thread):
    """Goes to the next node when its connection breaks, as applications do that know several. `counted` and
    `perhaps`: increments that were answered, and those that a broken connection left open."""

    def __init__(self, cluster, number):
        super().__init__(daemon=True)
        self.nodes, self.node, self.key = [node.client() for node in cluster.nodes], number, f"n:{number}"
        self.counted = self.perhaps = self.done = 0
        self.errors, self.stopping = [], threading.Event()

    def run(self):
        while not self.stopping.wait(0.005):
            try:
                self.step(self.nodes[self.node])
            except redis.ConnectionError:
                self.node = (self.node + 1) % len(self.nodes)
            except redis.RedisError as error:
                self.errors.append(str(error))

    def step(self, node):
        self.done += 1
        node.set(self.key + ":last", self.done)
        assert int(node.get(self.key + ":last")) == self.done
        self.perhaps += 1
        node.hincrby("counts", self.key, 1)
        self.perhaps -= 1
        self.counted += 1


def test_a_missing_permission_is_not_told_as_an_outage(cluster, monkeypatch):
    cluster[0].client().execute_command("ACL SETUSER ops on >word +@all -@admin")
    monkeypatch.setenv("RESP_KV_USER", "ops")
    done = resp_kv(cluster, "status", "--password", "word")
    assert done.returncode == 1 and "kv.topology" in done.stderr and "replicas" not in done.stdout


def test_where_shows_each_replica_of_the_chosen_database(cluster):
    cluster[1].client().execute_command("KV.SET", "cart", "full", "LEVEL", "ALL")
    found = json.loads(resp_kv(cluster, "where", "cart", "--json").stdout)
    assert [replica["deleted"] for replica in found["replicas"]] == ["no"] * 3
    assert resp_kv(cluster, "where", "cart", "--db", "1").stdout.count(" nothing") == 3


def test_all_nodes_are_restarted_and_clients_see_no_error(cluster):
    clients = [Client(cluster, number) for number in range(3)]
    for client in clients:
        client.start()
    runs = [node.client().info("server")["run_id"] for node in cluster.nodes]
    done = resp_kv(cluster, "cluster", "restart")
    for client in clients:
        client.stopping.set()
        client.join()
    assert done.returncode == 0 and done.stdout.count("is back after") == 3, done.stdout + done.stderr
    assert not set(runs) & {node.client().info("server")["run_id"] for node in cluster.nodes}
    assert [client.errors for client in clients] == [[], [], []]
    counts = cluster[0].client().hgetall("counts")
    for client in clients:
        assert client.counted <= int(counts[client.key.encode()]) <= client.counted + client.perhaps
        assert client.done > 50


def test_a_node_that_would_not_start_again_keeps_running(make_node, tmp_path):
    (file := tmp_path / "node.conf").write_text("appendfsync always\n")
    node = make_node(start=False)
    node.command = lambda: [sys.executable, "-m", "resp_kv", "serve", str(file), "--port", str(node.port),
                            "--dir", str(node.data)]
    node.start()
    file.write_text("appendfsync allways\n")
    done = resp_kv([node], "cluster", "restart")
    assert done.returncode == 1 and "keeps running" in done.stderr and "node.conf" in done.stderr
    assert node.client().ping() and "starting again" not in node.log


def test_a_node_starts_again_in_the_same_process(make_node):
    node = make_node("--appendfsync", "always")
    client = node.client()
    client.set("a", "1")
    before = client.info("server")
    with pytest.raises(redis.ConnectionError):
        client.execute_command("KV.RESTART")
    node.wait_until_up()
    after = node.client().info("server")
    assert (after["process_id"], after["run_id"] != before["run_id"]) == (before["process_id"], True)
    assert node.client().get("a") == b"1"
