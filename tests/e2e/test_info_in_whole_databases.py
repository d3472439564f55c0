"""Libraries choose their client by `cluster_enabled` in INFO, and a cluster client takes only database 0."""

import subprocess

import pytest
import redis

from tests.e2e.local_cluster import LocalCluster
from tests.e2e.test_backup import run

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with LocalCluster(tmp_path_factory.mktemp("info") / "cluster") as cluster:
        yield cluster


def url_of(cluster, database):
    return f"redis://{cluster.address(1)}/{database}"


def described(client):
    info = client.info()
    assert client.info("cluster")["cluster_enabled"] == info["cluster_enabled"]
    return info["redis_mode"], info["cluster_enabled"]


def test_info_follows_the_selected_database(cluster):
    client = redis.from_url(url_of(cluster, 1), single_connection_client=True)
    assert described(client) == ("standalone", 0)
    assert b"cluster_enabled:0" in client.eval("return redis.call('INFO', 'cluster')", 1, "key")
    assert client.pipeline().set("key", 1).info("cluster").execute()[1]["cluster_enabled"] == 0
    client.select(0)
    assert described(client) == ("cluster", 1)


def test_cluster_still_answers_and_no_field_is_lost(cluster):
    whole, spread = [redis.from_url(url_of(cluster, database)) for database in (1, 0)]
    assert whole.cluster("info")["cluster_state"] == "ok"
    assert len(whole.cluster("nodes")) == 3
    assert whole.info("cluster").keys() == spread.info("cluster").keys()
    host, port = cluster.address(1).split(":")
    words = ["redis-cli", "-c", "-h", host, "-p", port, "-n", "1", "MSETNX", "a", "1", "b", "2"]
    assert subprocess.run(words, capture_output=True, check=True).stdout == b"1\n"


def test_the_port_of_cluster_clients_reports_a_cluster_in_every_database(cluster):
    port = redis.from_url(url_of(cluster, 0)).config_get("cluster-client-port")["cluster-client-port"]
    assert described(redis.Redis("127.0.0.1", int(port), db=1)) == ("cluster", 1)


def test_import_copies_between_a_whole_and_a_spread_database(cluster):
    redis.from_url(url_of(cluster, 3)).mset({f"key:{number}": number for number in range(50)})
    run("import", url_of(cluster, 3), "--to", url_of(cluster, 0))
    run("import", url_of(cluster, 0), "--to", url_of(cluster, 4))
    assert redis.from_url(url_of(cluster, 4)).dbsize() == 50
