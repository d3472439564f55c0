"""A node with a bad disk hands its work to members of release 0.3.0, which know nothing of disks."""

import pytest

from tests.e2e import cold_load
from tests.e2e.bad_disk import OnBadDisks
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.counters import UNHARMED
from tests.e2e.sentinel.rig import DATABASE, leader_of
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE_VERSION_3, InstalledCluster

pytestmark = pytest.mark.long


class MixedCluster(OnBadDisks, InstalledCluster):
    pass


def test_clients_of_the_older_release_notice_only_a_pause(tmp_path):
    with MixedCluster(tmp_path, *FEW_PARTITIONS, *cold_load.SMALL_CACHES,
                      release=BEFORE_VERSION_3) as cluster:
        cold_load.fill(cluster, (0, DATABASE))
        number = leader_of(cluster)
        victim = cluster[number]
        cluster.install(number, ROOT)
        victim.restart()
        cluster.mend()
        clients = [(node.client(db=database), cold_load.OFF_THE_LOOP) for node in cluster.nodes
                   if node is not victim for database in (0, DATABASE)]
        with cold_load.cold_load(clients) as load:
            for begin in (victim.disk.hang, victim.disk.fail):
                eventually(lambda: not victim.client().info("cluster")["partitions_behind"])
                assert load.go_on(20)
                begin("read")
                eventually(lambda: victim.client().info("engine")["disk_fault"])
                has_gone_on = load.go_on(20)
                victim.disk.mend()
                assert has_gone_on
        assert load.harm() == UNHARMED
