"""`resp-kv autoscale` with real nodes: a cluster follows its load up and down, and clients notice nothing."""

import subprocess
import sys

import pytest

from benchmarks.failure.load import OK, Running, Spec
from resp_kv.cli.departure import has_left
from tests.e2e.local_cluster import ROOT, LocalCluster, until
from tests.e2e.server import eventually

POLICY = """
every-seconds = 0.5
[nodes]
least = 3
most = 4
[capacity]
operations-per-second = 100
[grow]
after-seconds = 2
pause-seconds = 1
[shrink]
after-seconds = 2
pause-seconds = 1
"""
LONGEST_S = 200
CLIENT_TIMEOUT_S = 10          # longer than the nodes' own time-outs, whose errors fail the test


@pytest.fixture
def cluster(tmp_path):
    """Of three nodes, with a port for the fourth. Few partitions: it is not their number that is tested."""
    with LocalCluster(tmp_path / "cluster", "--set", "cluster-partitions 16", nodes=4) as cluster:
        yield cluster


@pytest.fixture
def autoscaler(cluster, tmp_path):
    (tmp_path / "policy.toml").write_text(POLICY)
    run = subprocess.Popen(
        [sys.executable, "-m", "resp_kv", "autoscale", "--policy", str(tmp_path / "policy.toml"),
         "--dir", str(cluster.folder)],
        cwd=ROOT, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    yield run
    run.kill()
    run.communicate()


def under_load(cluster, rate, past, wait):
    """What clients saw until `wait()` was over."""
    addresses = [("127.0.0.1", cluster.port_of(number)) for number in (1, 2, 3)]
    load = Running(Spec(addresses, LONGEST_S, seed=rate, rate=rate, keys_each=50, past=past,
                        timeout_s=CLIENT_TIMEOUT_S))
    try:
        wait()
    finally:
        load.stop()
        result = load.result()
    assert set(result.outcome) == {OK}, result.texts[:10]
    return result.history


def test_it_grows_with_the_load_and_shrinks_again(cluster, autoscaler):
    history = under_load(cluster, 80, None, lambda: until(autoscaler, "dc1 stays at 3 nodes: load is"))
    history = under_load(cluster, 500, history, lambda: (
        until(autoscaler, "dc1 grows from 3 to 4 nodes: operations took"),
        until(autoscaler, "dc1 stays at 4 nodes: operations")))
    history = under_load(cluster, 40, history, lambda: (
        until(autoscaler, "dc1 shrinks from 4 to 3 nodes: with one less"),
        eventually(lambda: has_left(cluster.folder / "node-4"), LONGEST_S)))
    keys = list(history.acknowledged)
    found = [int(value[:12]) for value in cluster.client(1).mget(keys)]
    assert all(history.allows(key, number, history.acknowledged[key]) for key, number in zip(keys, found))
