"""Nodes of 0.3.0 and of today confirm and undo each other's pops in a spread database."""

import time
from itertools import count

import pytest

from cluster.placement.cluster_version import NEWEST
from resp_kv.cli.running.upgrade import upgrade
from tests.e2e.cluster import FEW_PARTITIONS, texts
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE_VERSION_3, InstalledCluster

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]
ORIGIN, COORDINATOR, THIRD = range(3)
PATIENT = "--write-request-timeout", "20000"       # the origin keeps to its frozen coordinator for seconds
SETTLE_S = 2                       # in which the others learn that a restarted node leads its keys again


def key_at(node):
    """Return a key whose commands a node runs."""
    client = node.client()
    for key in map("queue:{}".format, count()):
        if texts(texts(client.execute_command("KV.WHERE", key))["replicas"][0])["address"] == node.address:
            return key.encode()


@pytest.mark.parametrize("upgraded", [
    (ORIGIN,), (COORDINATOR,), pytest.param((THIRD,), marks=pytest.mark.long), (ORIGIN, COORDINATOR, THIRD)],
    ids=["origin", "coordinator", "third", "all"])
def test_only_the_element_whose_client_has_lost_its_node_comes_back(tmp_path, upgraded):
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, *PATIENT, release=BEFORE_VERSION_3) as cluster:
        for number in upgraded:
            assert cluster[number].stop() == 0
            cluster.install(number, ROOT)
            cluster.start(number)
            cluster.wait_until_well()
        if len(upgraded) == len(cluster):
            upgrade(cluster[0].address, "", as_json=True)
            eventually(lambda: {client.info()["cluster_version"] for client in cluster.clients()} == {NEWEST})
        eventually(lambda: not any(client.info()["partitions_behind"] for client in cluster.clients()))
        time.sleep(SETTLE_S)
        key, worker, other = key_at(cluster[COORDINATOR]), cluster[ORIGIN].link(), cluster[ORIGIN].link()
        observer = cluster[COORDINATOR].client()
        observer.rpush(key, "a", "b", "c")
        assert worker.value(b"BLPOP", key, b"0") == [key, b"a"]

        cluster.freeze(COORDINATOR)
        worker.send([(b"BLPOP", key, b"0")])
        eventually(lambda: b"blocked_clients:1" in other.ask(b"INFO", b"clients"))
        # A turn sends its replies before its frames, so only the next reply proves that the pop has left.
        other.ask(b"PING")
        cluster.freeze(ORIGIN)
        cluster.thaw(COORDINATOR)
        eventually(lambda: observer.lrange(key, 0, -1) == [b"c"])
        cluster.kill(ORIGIN)
        eventually(lambda: observer.llen(key) > 1)
        cluster.start(ORIGIN)
        cluster.wait_until_well()
        assert observer.lrange(key, 0, -1) == [b"b", b"c"]
