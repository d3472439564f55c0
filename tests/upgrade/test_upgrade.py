"""`make test-upgrade`: three nodes of the real release before are upgraded one by one under load."""

import contextlib
import json
import shutil

import pytest
import redis

from cluster.placement.cluster_version import NEWEST, OLDEST
from resp_kv import __version__
from tests.e2e import forking
from tests.e2e.released.patches import format_of
from tests.e2e.server import ROOT, eventually
from tests.upgrade.loads import Loads
from tests.upgrade.releases import BEFORE, InstalledCluster, checkout_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]
LARGE = {b"field %d" % number: b"\xff%d" % number for number in range(5000)}


class Upgrade:
    """The operator's steps."""

    def __init__(self, cluster, loads):
        self.cluster, self.loads = cluster, loads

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


@pytest.mark.parametrize(("options", "databases", "is_full"), [
    pytest.param((), (0, 1), False, id="small"),
    pytest.param((), (0, 1), True, id="spread and whole", marks=pytest.mark.long),
    pytest.param(("--cluster-standalone", "yes"), (0,), True, id="standalone", marks=pytest.mark.long)])
def test_upgrade_go_back_upgrade_again_and_raise_the_version(tmp_path, options, databases, is_full):
    """At full size all nodes go back, and some lose their disks."""
    with InstalledCluster(tmp_path, "--cluster-partitions", "32" if is_full else "4", *options,
                          "--cluster-unknown-outcome", "disconnect") as cluster:
        for database in databases:
            cluster[0].client(db=database).hset("large", mapping=LARGE)
        with Loads(cluster.nodes, databases, is_light=not is_full) as loads:
            upgrade = Upgrade(cluster, loads)
            loads.go_on()
            if is_full:
                upgrade_and_go_back(upgrade)
                upgrade_with_faults(upgrade)
            else:
                upgrade_while_one_goes_back(upgrade)
            assert any(format_of(log) == 2 for log in tmp_path.glob("node*/data/*.log")), "no patches"
            raise_the_version(upgrade)
            if is_full:
                upgrade.kill(1, __version__, loses_disk=True)
        assert loads.errors() == []
        for node in cluster.nodes:
            loads.check(node)
            assert all(node.client(db=database).hgetall("large") == LARGE for database in databases)
            assert "Traceback" not in node.log and "frame" not in node.log, node.log
        print(f"{sum(len(load.acknowledged) for load in loads)} steps were acknowledged, and none is lost; "
              "the clients of the other nodes saw no error")


def upgrade_while_one_goes_back(upgrade):
    upgrade.restart(0, __version__)
    check_progress(upgrade, 1)
    upgrade.kill(0, BEFORE)
    for number in range(3):
        upgrade.kill(number, __version__)
    check_progress(upgrade, 3)


def upgrade_and_go_back(upgrade):
    for number in range(3):
        upgrade.restart(number, __version__)
        check_progress(upgrade, number + 1)
    upgrade.restart(2, BEFORE)
    upgrade.kill(1, BEFORE)
    upgrade.restart(0, BEFORE)


def check_progress(upgrade, upgraded):
    shown = upgrade.status()
    assert shown["cluster_version"] == OLDEST
    assert [node["version"] for node in shown["nodes"]].count(BEFORE) == 3 - upgraded
    if upgraded < 3:
        assert upgrade.cluster[2].address in shown["next_step"]
        assert "needs a newer release on" in upgrade.tool("cluster", "upgrade").stderr
    else:
        assert "cluster upgrade" in shown["next_step"]


def upgrade_with_faults(upgrade):
    """Nodes of each release refill one of the other."""
    upgrade.kill(0, __version__, loses_disk=True)
    upgrade.restart(1, __version__)
    upgrade.kill(2, BEFORE, loses_disk=True)
    upgrade.restart(2, __version__)


def raise_the_version(upgrade):
    cluster = upgrade.cluster
    done = upgrade.tool("cluster", "upgrade")
    print(done.stdout, end="")
    assert f"is now {NEWEST}" in done.stdout, done.stderr
    upgrade.loads.go_on()
    assert upgrade.status()["next_step"] is None

    upgrade.install(1, BEFORE)
    with pytest.raises(redis.ResponseError, match=f"keeps running.*needs cluster version {NEWEST}"):
        cluster[1].client().execute_command("KV.RESTART")
    upgrade.install(1, __version__)
    with cluster.newcomer("old") as newcomer:
        eventually(lambda: f"cluster version {NEWEST} is needed" in newcomer.log)
    assert len(upgrade.status()["nodes"]) == 3
