"""Going back to release 0.3.0, which knows no lost ranges, must not uncover the values beneath one."""

import pytest

from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.damage.rig import Contents, await_mending, scrub_now, scrub_of
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE_VERSION_3, InstalledCluster, checkout_of

pytestmark = pytest.mark.long


def test_the_older_release_refuses_a_folder_only_while_a_range_is_lost(tmp_path):
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, release=BEFORE_VERSION_3) as cluster:
        victim, *others = cluster.nodes
        cluster.install(0, ROOT)
        cluster.restart(0)
        contents = Contents().write(cluster.nodes)
        block = contents.block(victim)
        for node in others:
            assert node.stop() == 0
        block.spoil()
        scrub_now(victim)
        eventually(lambda: not block.path.exists())
        assert scrub_of(victim)["lost_ranges"] == 1 and victim.stop() == 0

        cluster.install(0, checkout_of(BEFORE_VERSION_3))
        victim.start(wait=False)
        assert victim.process.wait(30) == 1 and "has format 2" in victim.log

        cluster.install(0, ROOT)
        cluster.mend()
        await_mending(victim, block)       # from members of release 0.3.0
        assert victim.stop() == 0
        cluster.install(0, checkout_of(BEFORE_VERSION_3))
        cluster.mend()
        contents.check(victim, "ONE")
