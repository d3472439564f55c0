"""A cluster as a cache, in both kinds of database."""

import pytest
from typer.testing import CliRunner

from resp_kv.cli.app import app
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.eviction.cache import (
    BOUND,
    MIB,
    evicting,
    fill,
    hashes,
    key_count,
    strings,
    watching,
)
from tests.e2e.server import eventually

LONG = pytest.mark.long
pytestmark = pytest.mark.timeout(3600)     # ten times the bound in small values takes many minutes


def run(node, *words):
    return " ".join(CliRunner().invoke(app, [*words, "--at", f"127.0.0.1:{node.port}"]).output.split())


def evicted(nodes):
    return sum(node.client().info("stats")["evicted_keys"] for node in nodes)


@pytest.mark.parametrize(("database", "make", "value_bytes", "times"), [
    pytest.param(1, strings(10_000), 10_000, 1.3, id="whole"),
    *[pytest.param(database, *load, 10, id=f"{name} in {database}, ten times", marks=LONG)
      for name, load in {"10 KB": (strings(10_000), 10_000), "100 bytes": (strings(100), 100),
                         "large hashes": (hashes(500, 100), 50_000)}.items() for database in (0, 1)]])
def test_each_folder_stays_within_the_bound(tmp_path, database, make, value_bytes, times):
    with Cluster(tmp_path, *evicting(str(database)), *FEW_PARTITIONS) as cluster:
        kept, _ = fill(cluster.nodes, strings(100), MIB // 8, database=1 - database)
        with watching(cluster.nodes) as peaks:
            _, error = fill(cluster.nodes, make, times * BOUND, database)
        assert error is None and max(peaks) <= BOUND
        assert key_count(cluster[0], database) * value_bytes >= BOUND / 2
        assert key_count(cluster[0], 1 - database) == len(kept)


@pytest.mark.parametrize("times", [1.3, pytest.param(10, marks=LONG)])
def test_a_node_is_down_and_returns_no_evicted_key(tmp_path, times):
    with Cluster(tmp_path, *evicting(), *FEW_PARTITIONS, *PATIENT, "--appendfsync", "always") as cluster:
        old, _ = fill(cluster.nodes, strings(10_000), 0.55 * BOUND)
        keys = [b"key:%d" % number for number in old]
        cluster.catch_up()
        cluster[2].stop()
        cluster.wait_for_loss(2)
        with watching(cluster.nodes) as peaks:
            _, error = fill(cluster.nodes[:2], strings(10_000), (times - 0.55) * BOUND)
            gone = [key for key, value in zip(keys, cluster[0].client().mget(keys)) if value is None]
            cluster.start(2)
            assert "96 of 96 copies of partitions compared" in run(cluster[2], "repair")
        assert error is None and max(peaks) <= BOUND
        cluster.kill(0)
        cluster.wait_for_loss(0)
        assert len(gone) > len(keys) / 2 and not any(cluster[2].client().mget(gone))


def takes_writes_while_catching_up(cluster):
    """Room comes back when repair has copied and proved the tombstones. On a slow machine that takes longer
    than a writer waits."""
    _, error = fill(cluster.nodes, strings(100), 0.5 * BOUND)
    assert error is None or "no space has come back" in error
    return error is None


@LONG
def test_tombstones_for_an_absent_node_end_eviction(tmp_path):
    with Cluster(tmp_path, *evicting(), *FEW_PARTITIONS) as cluster:
        cluster.kill(2)
        cluster.wait_for_loss(2)
        living = cluster.nodes[:2]
        with watching(cluster.nodes) as peaks:
            assert fill(living, strings(100), 1.2 * BOUND)[1] is None
            assert "tombstones for the absent" in run(cluster[0], "status")
            _, error = fill(living, strings(100), 10 * BOUND)
            assert error.startswith("-OOM") and f"127.0.0.1:{cluster[2].port}" in error
            assert cluster[0].client(db=1).set("other", "database")
            cluster.start(2)
            eventually(lambda: not any("absent" in client.info("resp_kv")["eviction_warning"]
                                       for client in cluster.clients()))
            eventually(lambda: takes_writes_while_catching_up(cluster), 300)
        assert max(peaks) <= BOUND


@LONG
@pytest.mark.parametrize("database", [0, 1])
def test_nodes_join_a_full_cache(tmp_path, database):
    with Cluster(tmp_path, *evicting(str(database)), *FEW_PARTITIONS) as cluster:
        assert fill(cluster.nodes, strings(10_000), BOUND, database)[1] is None
        with cluster.newcomer("fourth") as fourth, cluster.newcomer("fifth") as fifth, (
                watching([*cluster.nodes, fourth, fifth])) as peaks:
            _, error = fill(cluster.nodes, strings(10_000), 9 * BOUND, database)
            assert "yet to move" not in run(cluster[0], "status")
        assert error is None and max(peaks) <= BOUND


def test_one_node_with_other_directives_evicts_nothing(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS, *PATIENT) as cluster:
        clients = cluster.clients()
        clients[0].config_set("eviction-databases", "0", "eviction-disk-bytes", BOUND)
        written, error = fill(cluster.nodes, strings(10_000), 1.05 * BOUND)
        assert error is None and key_count(cluster[1]) == len(written) and not evicted(cluster.nodes)
        assert "differ from those of most nodes" in run(cluster[1], "status")
        for client in clients[1:]:
            client.config_set("eviction-databases", "0", "eviction-disk-bytes", BOUND)
        eventually(lambda: key_count(cluster[1]) * 10_000 < 0.75 * BOUND)
        eventually(lambda: key_count(cluster[1]) + evicted(cluster.nodes) == len(written))
        assert key_count(cluster[1]) * 10_000 >= BOUND / 2
