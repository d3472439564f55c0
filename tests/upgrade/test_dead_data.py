"""`status` and `reclaim` beside nodes of 0.4.0, which have no estimate and no KV.RECLAIM."""

import pytest

from tests.e2e.cluster import accepted
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_advice import at, run
from tests.e2e.test_dead_data import fill
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]


def test_old_nodes_are_named_and_so_is_the_missing_upgrade(tmp_path):
    with InstalledCluster(tmp_path, "--cluster-partitions", "8", release=BEFORE_VERSION_4) as cluster:
        too_old = f"{at(cluster[1])} runs an older resp-kv, which has no KV.RECLAIM"
        code, said = run("reclaim", "--at", at(cluster[0]))
        assert code == 1 and too_old in said, said

        assert cluster[0].stop() == 0
        cluster.install(0, ROOT)
        cluster.start(0)
        client = cluster[0].client()
        eventually(lambda: accepted(lambda: fill(client, "session", 1, px=100)))
        eventually(lambda: client.info("engine")["dead_expired_strings_bytes"] > 990_000)
        said = run("status", "--at", at(cluster[1]))[1]
        assert "the cluster is not upgraded" in said and "older than 0.5.0" in said, said

        code, said = run("reclaim", "--at", at(cluster[1]))
        assert code == 2 and "on 1 node" in said and too_old in said, said
        assert client.info("engine")["table_bytes"] < 100_000
