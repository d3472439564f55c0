"""Release 0.3.0 cannot read patches in the log. It must get none, or refuse the folder and leave it."""

import random
import sys

import pytest

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.released.patches import format_of
from tests.e2e.server import ROOT, Node, eventually
from tests.upgrade.releases import BEFORE_VERSION_3, InstalledCluster, checkout_of

pytestmark = pytest.mark.long

FIRST = random.Random(1).randbytes(50_000)
APPENDS = 50


class InstalledNode(Node):
    program = ROOT

    def command(self):
        return ["env", f"PYTHONPATH={self.program}", sys.executable, "-P", *super().command()[1:]]


def append(node, value):
    """Return the value after some appends."""
    client = node.client()
    for number in range(APPENDS):
        value += b"line %d" % number
        assert client.append("text", b"line %d" % number) == len(value)
    return value


def has_patches(node):
    return any(format_of(path) == 2 for path in node.data.glob("*.log"))


def test_a_single_node_goes_back_after_a_stop_but_not_after_a_crash(tmp_path):
    with InstalledNode(tmp_path) as node:
        node.client().set("text", FIRST)
        value = append(node, FIRST)
        node.kill()
        assert has_patches(node)

        node.program = checkout_of(BEFORE_VERSION_3)
        node.start(wait=False)
        assert node.process.wait(30) == 1 and "format 2" in node.log

        node.program = ROOT
        node.start()
        value = append(node, value)
        assert node.stop() == 0 and not has_patches(node)

        node.program = checkout_of(BEFORE_VERSION_3)
        node.start()
        assert node.client().get("text") == value


def test_members_write_patches_only_after_the_cluster_upgrade(tmp_path):
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, release=BEFORE_VERSION_3) as cluster:
        for number in range(3):
            cluster.install(number, ROOT)
            cluster.restart(number)
        cluster[0].client().set("text", FIRST)
        value = append(cluster[0], FIRST)
        assert not any(map(has_patches, cluster.nodes))

        cluster.kill(0)
        cluster.install(0, checkout_of(BEFORE_VERSION_3))
        cluster.start(0)
        cluster.install(0, ROOT)
        cluster.restart(0)
        cluster.wait_until_well()
        assert forking.run("cluster", "upgrade", "--at", cluster[0].address).returncode == 0
        value = append(cluster[1], value)
        eventually(lambda: all(map(has_patches, cluster.nodes)))

        for number in range(3):
            cluster.kill(number)
        for node in cluster.nodes:
            node.start()
        cluster.wait_for("ok")
        for node in cluster.nodes:
            client = node.client(single_connection_client=True)
            assert client.execute_command("KV.CONSISTENCY", "READ", "ALL") and client.get("text") == value
