"""`resp-kv local` with real nodes: one command makes a cluster, which outlives a node."""

import re
import signal
import subprocess

import pytest
import redis

from resp_kv.config.addresses import TOOL_NAME
from tests.e2e.cluster import accepted
from tests.e2e.local_cluster import END_S, LocalCluster, until
from tests.e2e.server import eventually
from tests.e2e.test_backup import run


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """One for all tests: each leaves three nodes running, but for the last."""
    with LocalCluster(tmp_path_factory.mktemp("local") / "cluster") as cluster:
        yield cluster


def values(cluster, number, keys):
    return [cluster.client(number).get(key) for key in keys]


def test_the_greeting_names_a_url_at_which_any_keys_work(cluster):
    greeting = cluster.runs[0].before
    [url] = re.findall(r"redis://\S+", greeting)
    assert url == f"redis://{cluster.address(1)}" and "CROSSSLOT" not in greeting
    with redis.Redis.from_url(url) as client:
        assert client.msetnx({"a": 1, "b": 2}) and client.delete("a", "b") == 2


@pytest.mark.parametrize(("setting", "named"), [
    ("cluster-whole-databases 5-7", ["5"]), ("databases 1", []),
    ("user default on nopass ~* +@all -select", [])])
def test_the_error_names_only_a_database_that_works(tmp_path, setting, named):
    settings = "--set", setting, "--set", "cluster-version 5"
    with (LocalCluster(tmp_path / "cluster", "--nodes", "1", *settings, nodes=1) as cluster,
          pytest.raises(redis.ResponseError, match="{tag}") as refused):
        cluster.client(1).rename("a", "b")
    assert re.findall(r"redis://\S+/(\d+)", str(refused.value)) == named


def test_all_agree_about_the_slots(cluster):
    maps = [sorted(map(str, cluster.client(number).execute_command("CLUSTER SLOTS")))
            for number in cluster.numbers]
    assert maps[0] == maps[1] == maps[2]
    port = int(cluster.client(1).config_get("cluster-client-port")["cluster-client-port"])
    assert port in {row[2][1] for row in cluster.client(2).execute_command("CLUSTER", "SLOTS")}


def url_of(cluster, database):
    return f"redis://{cluster.address(1)}/{database}"


def described(client):
    """Return the mode, and `cluster_enabled` in INFO cluster and in an INFO without arguments."""
    bare, named = client.info(), client.info("cluster")["cluster_enabled"]
    assert client.info("server")["redis_mode"] == bare["redis_mode"]
    assert client.info("all")["cluster_enabled"] == named
    return bare["redis_mode"], named, bare["cluster_enabled"]


def test_info_reports_no_cluster_in_a_whole_database(cluster):
    """Libraries choose their client by `cluster_enabled`, and a cluster client takes only database 0."""
    client = redis.from_url(url_of(cluster, 1))
    assert described(client) == ("standalone", 0, 0)
    assert b"cluster_enabled:0" in client.eval("return redis.call('INFO', 'cluster')", 1, "key")
    assert client.pipeline().set("key", 1).info("cluster").execute()[1]["cluster_enabled"] == 0


def test_database_0_reports_a_cluster_only_to_programs_that_need_one(cluster, redis_cli):
    """LangChain turns to a cluster client if INFO cluster tells of one. `redis-cli --cluster` and the cluster
    client of redis-py 4 send INFO without arguments."""
    url = url_of(cluster, 0)
    assert described(redis.from_url(url)) == ("standalone", 0, 1)
    checked = subprocess.run([redis_cli, "--cluster", "check", cluster.address(1)], capture_output=True)
    assert checked.returncode == 0 and b"All 16384 slots covered" in checked.stdout
    with redis.RedisCluster.from_url(url) as client:
        assert client.get("a") is None and len(client.get_primaries()) == 3
    assert described(redis.from_url(url, client_name=TOOL_NAME)) == ("cluster", 1, 1)


def test_a_client_whose_keys_cannot_span_slots_is_told_of_the_cluster(cluster):
    client = redis.from_url(url_of(cluster, 0), single_connection_client=True)
    client.execute_command("KV.CONSISTENCY", "WRITE", "ONE")
    assert described(client) == ("cluster", 1, 1)
    with pytest.raises(redis.ResponseError, match="same slot"):
        client.rename("a", "b")


def test_cluster_still_answers_and_no_field_is_lost(cluster):
    whole, spread = [redis.from_url(url_of(cluster, database)) for database in (1, 0)]
    assert whole.cluster("info")["cluster_state"] == "ok"
    assert len(whole.cluster("nodes")) == 3
    assert whole.info("cluster").keys() == spread.info("cluster").keys()
    host, port = cluster.address(1).split(":")
    words = ["redis-cli", "-c", "-h", host, "-p", port, "-n", "1", "MSETNX", "c", "1", "d", "2"]
    assert subprocess.run(words, capture_output=True, check=True).stdout == b"1\n"


def test_the_port_of_cluster_clients_reports_a_cluster_in_every_database(cluster):
    port = redis.from_url(url_of(cluster, 0)).config_get("cluster-client-port")["cluster-client-port"]
    for database in 0, 1:
        assert described(redis.Redis("127.0.0.1", int(port), db=database)) == ("cluster", 1, 1)


def test_import_copies_between_a_whole_and_a_spread_database(cluster):
    redis.from_url(url_of(cluster, 3)).mset({f"key:{number}": number for number in range(50)})
    run("import", url_of(cluster, 3), "--to", url_of(cluster, 0))
    run("import", url_of(cluster, 0), "--to", url_of(cluster, 4))
    assert redis.from_url(url_of(cluster, 4)).dbsize() == 50


@pytest.mark.long
def test_data_is_there_after_a_stop_of_all(cluster):
    assert cluster.client(1).set("a", "1")
    cluster.runs[-1].send_signal(signal.SIGINT)
    assert cluster.runs[-1].wait(END_S) == 0, cluster.runs[-1].stderr.read()
    cluster.run()
    assert [cluster.client(number).get("a") for number in cluster.numbers] == [b"1"] * 3


@pytest.mark.long
def test_one_dies_comes_back_and_all_stop(cluster):
    first = cluster.runs[-1]
    assert cluster.client(1).set("before", "1")
    cluster.kill(2)
    until(first, "node 2 was killed by SIGKILL")
    assert eventually(lambda: accepted(lambda: cluster.client(3).set("while", "1")), END_S)
    assert values(cluster, 1, ["before", "while"]) == [b"1", b"1"]
    second = cluster.run()
    assert "starting node 2;" in second.before
    assert eventually(lambda: values(cluster, 2, ["before", "while"]) == [b"1", b"1"], END_S)
    status, out = cluster.stop()
    assert (status, out) == (0, "stopping nodes 1, 2, 3\n")
    assert first.wait(END_S) == 1                     # one of its nodes was killed
    assert second.wait(END_S) == 0


@pytest.mark.parametrize("dcs, nodes", [("a:1,b:1", 2), pytest.param("a:3,b:2", 5, marks=pytest.mark.long)])
def test_nodes_in_two_data_centres(tmp_path, dcs, nodes):
    with LocalCluster(tmp_path / "cluster", "--nodes", str(nodes), "--dc", dcs, nodes=nodes) as cluster:
        assert cluster.client(nodes).set("a", "1")
        assert [cluster.client(number).get("a") for number in cluster.numbers] == [b"1"] * nodes
        assert cluster.client(1).config_get("node-dc") == {"node-dc": "a"}
        assert cluster.client(nodes).config_get("node-dc") == {"node-dc": "b"}
