"""Nodes of today and of 0.4.0, which gathers no steps, move partitions together in distant data centres."""

import pytest

from tests.e2e.distance import Distance
from tests.e2e.failover.rig import needs_network
from tests.e2e.network import Network
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_advice import at, run, topology
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster

pytestmark = [pytest.mark.long, needs_network]
DCS, UPDATED = "abcabc", (1, 2, 4, 5)


def test_a_node_joins_each_centre(tmp_path):
    with Network(len(DCS)) as network, Distance(network, DCS, 200, 0.2), InstalledCluster(
            tmp_path, network=network, dcs=DCS, release=BEFORE_VERSION_4) as cluster:
        for number in range(3, len(DCS)):
            cluster.nodes.append(cluster.newcomer(f"node{number}"))
        for number in UPDATED:
            cluster.install(number, ROOT)
        for number in UPDATED[:2]:
            cluster[number].restart()
        cluster.wait_for("ok")
        cluster[1].client().set("k", "v")
        for node in cluster.nodes[3:]:
            node.start(wait=False)
        eventually(lambda: len(topology(cluster[1])["members"]) == len(DCS))
        assert topology(cluster[1])["waiting"]
        code, said = run("cluster", "weight", at(cluster[1]), 1.1, "--at", at(cluster[1]), "--watch")
        assert code == 0 and "all partitions are in place" in said and "stand still" not in said, said
        assert {node.client().get("k") for node in cluster} == {b"v"}
