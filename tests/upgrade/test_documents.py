"""Release 0.3.0 has no JSON documents, so a cluster takes them only after its upgrade."""

import pytest
from redis import ResponseError

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE_VERSION_3, InstalledCluster, checkout_of
from tests.upgrade.test_patches import InstalledNode

pytestmark = pytest.mark.long


def test_a_cluster_takes_documents_after_its_upgrade(tmp_path):
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, release=BEFORE_VERSION_3) as cluster:
        for number in range(3):
            cluster.install(number, ROOT)
            cluster.restart(number)
            with pytest.raises(ResponseError, match="run `resp-kv cluster upgrade`"):
                cluster[number].client().json().set("d", "$", {"n": 0})
        cluster.wait_until_well()
        assert forking.run("cluster", "upgrade", "--at", cluster[0].address).returncode == 0
        eventually(lambda: all(node.client().module_list() for node in cluster.nodes))
        assert cluster[0].client().json().set("d", "$", {"n": 0})
        assert [node.client().json().numincrby("d", "$.n", 1) for node in cluster.nodes] == [[1], [2], [3]]


def test_a_single_node_goes_back_once_its_documents_are_deleted(tmp_path):
    with InstalledNode(tmp_path) as node:
        client = node.client()
        client.set("text", "stays")
        client.json().set("d", "$", {"pad": "x" * 50_000})
        assert client.delete(*client.scan_iter(_type="ReJSON-RL")) == 1
        assert node.stop() == 0
        node.program = checkout_of(BEFORE_VERSION_3)
        node.start()
        assert node.client().keys() == [b"text"] and node.client().set("d", 1)
