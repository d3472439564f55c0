"""`make test-upgrade`: three nodes of a real earlier release are upgraded one by one under load."""

import contextlib
import json
import shutil

import pytest
import redis

from cluster.placement.cluster_version import NEWEST
from resp_kv import __version__
from tests.e2e import forking
from tests.e2e.server import ROOT, eventually
from tests.upgrade.loads import AcrossSlots, Loads, LongDocument, LongText
from tests.upgrade.releases import (
    BEFORE,
    BEFORE_VERSION_3,
    BEFORE_VERSION_4,
    InstalledCluster,
    checkout_of,
)
from tests.upgrade.test_patches import has_patches

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]
LARGE = {b"field %d" % number: b"\xff%d" % number for number in range(5000)}


class Upgrade:
    """The operator's steps."""

    def __init__(self, cluster, loads):
        self.cluster, self.loads = cluster, loads
        self.old = cluster.release

    @contextlib.contextmanager
    def away(self, number, what):
        print(f"node {number}: {what}", flush=True)
        self.loads.away.add(self.cluster[number])
        yield self.cluster[number]
        self.cluster.wait_for("ok")
        self.loads.away.clear()
        self.loads.go_on()
        assert self.loads.errors() == [], self.cluster.logs

    def restart(self, number, version):
        with self.away(number, f"restarts as {version}") as node:
            self.install(number, version)
            self.cluster.restart(number)
            assert node.client().info("server")["resp_kv_version"] == version

    def kill(self, number, version, loses_disk=False):
        """It has unfinished entries then, and the others keep hints for it."""
        self.cluster.wait_until_well()
        what = f"is killed{', loses its disk' * loses_disk} and starts as {version}"
        with self.away(number, what) as node:
            node.kill()
            self.loads.go_on()
            if loses_disk:
                shutil.rmtree(node.data)
            self.install(number, version)
            node.start()
            self.cluster.wait_for("ok")
            self.cluster.wait_until_well()

    def install(self, number, version):
        self.cluster.install(number, ROOT if version == __version__ else checkout_of(version))

    def tool(self, *words):
        return forking.run(*words, "--at", self.cluster[0].address)

    def status(self):
        done = self.tool("status", "--json")
        assert done.stdout, done.stderr
        return json.loads(done.stdout)


@pytest.mark.parametrize(("release", "options", "databases", "cluster_version"), [
    pytest.param(BEFORE, (), (0, 1), 4, id="spread and whole"),
    pytest.param(BEFORE, ("--cluster-standalone", "yes"), (0,), 4, id="standalone"),
    pytest.param(BEFORE, ("--cluster-version", "1"), (0, 1), 1, id="never raised"),
    pytest.param(BEFORE_VERSION_3, (), (0, 1), 2, id="two releases are skipped"),
    pytest.param(BEFORE_VERSION_4, (), (0, 1), 3, id="a release is skipped", marks=pytest.mark.long)])
def test_upgrade_go_back_upgrade_again_and_raise_the_version(tmp_path, release, options, databases,
                                                             cluster_version):
    """A cluster that has never run `cluster upgrade` is still at the version of 0.2.0."""
    with InstalledCluster(tmp_path, "--cluster-partitions", "32", "--cluster-unknown-outcome", "disconnect",
                          *options, release=release) as cluster:
        for database in databases:
            cluster[0].client(db=database).hset("large", mapping=LARGE)
        long_value = LongDocument if cluster_version >= 3 else LongText
        more = [AcrossSlots] if cluster_version >= 4 else []
        with Loads(cluster.nodes, databases, long_value, more) as loads:
            upgrade = Upgrade(cluster, loads)
            loads.go_on()
            upgrade_and_go_back(upgrade, cluster_version)
            upgrade_with_faults(upgrade)
            assert any(map(has_patches, cluster.nodes)) == (cluster_version >= 3)
            raise_the_version(upgrade)
        assert loads.errors() == []
        for node in cluster.nodes:
            loads.check(node)
            assert all(node.client(db=database).hgetall("large") == LARGE for database in databases)
            assert "Traceback" not in node.log and "frame" not in node.log, node.log
        print(f"{sum(len(load.acknowledged) for load in loads)} steps were acknowledged, and none is lost; "
              "the clients of the other nodes saw no error")


def upgrade_and_go_back(upgrade, cluster_version):
    for number in range(3):
        upgrade.restart(number, __version__)
        shown = upgrade.status()
        assert shown["cluster_version"] == cluster_version
        assert [node["version"] for node in shown["nodes"]].count(upgrade.old) == 2 - number
        if number < 2:
            assert upgrade.cluster[2].address in shown["next_step"]
            assert "needs a newer release on" in upgrade.tool("cluster", "upgrade").stderr
    assert "cluster upgrade" in shown["next_step"]
    upgrade.restart(2, upgrade.old)
    upgrade.kill(1, upgrade.old)
    upgrade.restart(0, upgrade.old)


def upgrade_with_faults(upgrade):
    """Nodes of each release refill one of the other."""
    upgrade.kill(0, __version__, loses_disk=True)
    upgrade.restart(1, __version__)
    upgrade.kill(2, upgrade.old, loses_disk=True)
    upgrade.restart(2, __version__)


def raise_the_version(upgrade):
    cluster = upgrade.cluster
    done = upgrade.tool("cluster", "upgrade")
    print(done.stdout, end="")
    assert f"is now {NEWEST}" in done.stdout, done.stderr
    upgrade.loads.go_on()
    assert upgrade.status()["next_step"] is None

    upgrade.install(1, upgrade.old)
    with pytest.raises(redis.ResponseError, match=f"keeps running.*needs cluster version {NEWEST}"):
        cluster[1].client().execute_command("KV.RESTART")
    upgrade.install(1, __version__)
    with cluster.newcomer("old") as newcomer:
        eventually(lambda: f"cluster version {NEWEST} is needed" in newcomer.log)
    assert len(upgrade.status()["nodes"]) == 3
    upgrade.kill(1, __version__, loses_disk=True)
