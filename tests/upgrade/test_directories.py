"""Release 0.4.0 knows no inventories. It has to open and change the collections of a node that goes back."""

import pytest

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, accepted
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster, checkout_of
from tests.upgrade.test_patches import InstalledNode

pytestmark = pytest.mark.long


def swell_and_shrink(node, members):
    """Leave 50 more `members` in a sorted set, among many dead ones."""
    client = node.client()
    eventually(lambda: accepted(lambda: client.incr("{k}probe")))
    assert list(map(int, client.zrange("k", 0, -1))) == members
    new = range(len(members) * 100, len(members) * 100 + 5000)
    client.zadd("k", {number: number for number in new})
    client.zrem("k", *[number for number in new if number % 100])
    members += new[::100]
    assert sorted(map(int, dict(client.zscan_iter("k")))) == members


def test_a_single_node_goes_back_and_forth(tmp_path):
    members = []
    with InstalledNode(tmp_path) as node:
        for program in checkout_of(BEFORE_VERSION_4), ROOT:
            swell_and_shrink(node, members)
            assert node.stop() == 0
            node.program = program
            node.start()
        swell_and_shrink(node, members)


def test_a_cluster_goes_back_and_is_upgraded_later(tmp_path):
    members = []
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, release=BEFORE_VERSION_4) as cluster:
        for program in ROOT, checkout_of(BEFORE_VERSION_4), ROOT:
            swell_and_shrink(cluster[0], members)
            for number in range(3):
                cluster.kill(number)
                cluster.install(number, program)
            for node in cluster.nodes:
                node.start()
            cluster.wait_for("ok")
        cluster.wait_until_well()
        assert forking.run("cluster", "upgrade", "--at", cluster[0].address).returncode == 0
        for node in cluster.nodes:
            swell_and_shrink(node, members)
