"""Three zones of release 0.4.0 become one Redis with the upgrade, and `doctor` follows each step."""

import pytest
import redis

from cluster.placement.cluster_version import NEWEST
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_zones import check_one_redis
from tests.e2e.tools.site import run
from tests.e2e.tools.test_doctor import doctor
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]


def test_zones_are_upgraded(tmp_path):
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, dcs="abc", release=BEFORE_VERSION_4) as cluster:
        cluster[2].client().config_set("write-consistency", "LOCAL_QUORUM")
        for number, node in enumerate(cluster.nodes):
            _, advice = doctor(cluster[0].port)
            assert "allow mixed use" in advice and "until the cluster is upgraded" in advice
            assert node.stop() == 0
            cluster.install(number, ROOT)
            cluster.start(number)
            node.client(db=2).execute_command("KV.SET", "k", "v", "LEVEL", "LOCAL_QUORUM")
            with pytest.raises(redis.ResponseError, match="flushdb"):
                check_one_redis(cluster.nodes[:2])
        eventually(lambda: run("cluster", "upgrade", "--at", cluster[0].address)[0] == 0)
        eventually(lambda: {node.client().info()["cluster_version"] for node in cluster.nodes} == {NEWEST})
        check_one_redis(cluster.nodes[:2])
        _, advice = doctor(cluster[0].port)
        assert "database 2 is in mixed use" in advice and "until the cluster is upgraded" not in advice
