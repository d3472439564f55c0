"""Release 0.4.0 shares users only in the standalone mode, and never their levels."""

import pytest

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.conftest import PATIENT
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_sharing_users import levels
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster, checkout_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

RELEASE = BEFORE_VERSION_4
OPTIONS = (*FEW_PARTITIONS, *PATIENT, "--user", "app", "on", "nopass")


def replace(cluster, number, checkout, *options):
    cluster[number].stop()
    cluster.install(number, checkout)
    cluster[number].options += options
    cluster.start(number)


def shown(cluster, field):
    return [client.info("cluster")[field] for client in cluster.clients()]


def raise_version(cluster):
    eventually(lambda: forking.run("cluster", "upgrade", "--at", cluster[0].address).returncode == 0)
    eventually(lambda: min(shown(cluster, "cluster_version")) >= 4)


def test_a_default_cluster_waits_for_the_version_and_for_equal_users(tmp_path):
    with InstalledCluster(tmp_path, *OPTIONS, release=RELEASE, nodes=2) as cluster:
        for number in range(2):
            replace(cluster, number, ROOT, "--cluster-shared-users", "yes")
            assert "needs cluster version 4" in forking.run("doctor", "--at", cluster[0].address).stdout
        first, second = cluster.clients()
        assert first.acl_deluser("app") == 1
        raise_version(cluster)
        eventually(lambda: all("users differ" in each for each in shown(cluster, "shared_users_obstacle")))
        assert first.acl_users() == ["default"] and second.acl_deluser("app") == 1
        eventually(lambda: shown(cluster, "shared_users") == ["yes"] * 2)
        first.execute_command("ACL SETUSER bob")
        replace(cluster, 1, ROOT)
        assert cluster[1].client().acl_users() == ["bob", "default"]


def test_a_standalone_cluster_keeps_sharing_and_keeps_levels_that_differ(tmp_path):
    cluster = InstalledCluster(tmp_path, *OPTIONS, "--cluster-standalone", "yes", release=RELEASE, nodes=2)
    own = ["app WRITE ALL", "app READ ONE"]
    for node, text in zip(cluster.nodes, own):
        node.options += ("--user-consistency", text)
    with cluster:
        for number, checkout in (0, ROOT), (0, checkout_of(RELEASE)), (0, ROOT), (1, ROOT):
            replace(cluster, number, checkout)
            first, second = cluster.clients()
            first.execute_command("ACL SETUSER bob")
            assert second.acl_deluser("bob") == 1 and "bob" not in first.acl_users()
            first.config_set("user-consistency", own[0])
        raise_version(cluster)
        replace(cluster, 1, ROOT)
        assert list(map(levels, cluster.clients())) == own
        first.config_set("user-consistency", own[0])
        assert list(map(levels, cluster.clients())) == [own[0]] * 2
