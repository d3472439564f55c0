"""Release 0.4.0 cannot read a mark, so transactions span slots only after `cluster upgrade`."""

import pytest

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.conftest import PATIENT
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster
from tests.upgrade.test_users import replace

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]
TRANSFER = [line.split() for line in (b"MULTI", b"DECR a", b"HINCRBY b field 1", b"RPUSH c item", b"EXEC")]


def is_refused(node, commands):
    return any(b"CROSSSLOT" in reply for reply in node.link().ask_all(commands))


def test_transactions_span_slots_after_the_upgrade(tmp_path):
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, *PATIENT, release=BEFORE_VERSION_4) as cluster:
        client = cluster[0].client()
        client.set("a", 10, ex=100_000)
        client.hset("b", "field", 10)
        client.rpush("c", *range(100))
        deadline_ms = client.pexpiretime("a")
        for number in range(3):
            replace(cluster, number, ROOT)
            cluster.wait_for("ok")
            for node in cluster.nodes:
                assert is_refused(node, TRANSFER) and is_refused(node, [[b"WATCH", b"a", b"b"]])
            assert b"cluster upgrade" in cluster[number].link().ask_all(TRANSFER)[-1]
        cluster.wait_until_well()
        done = forking.run("cluster", "upgrade", "--at", cluster[0].address)
        assert done.returncode == 0, done.stderr
        for count, node in enumerate(cluster.nodes, 1):
            eventually(lambda node=node: not is_refused(node, [[b"WATCH", b"a", b"b"]]))
            link = node.link()
            assert link.parse(link.ask_all(TRANSFER)[-1]) == [10 - count, 10 + count, 100 + count]
        assert cluster[0].client().pexpiretime("a") == deadline_ms
