"""Beside the real release 0.3.0, which counts fallbacks in whole databases, an upgraded node counts none."""

import json

import pytest

from resp_kv.cli.running.doctor import doctor
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.server import ROOT
from tests.e2e.test_whole_split import placed
from tests.upgrade.releases import BEFORE_VERSION_3, InstalledCluster

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]
WRITES = b"INCR id", b"BLPOP jobs 1", b"APPEND log x", b"SET k v", b"MSET k v j v", b"DEL k"


@pytest.mark.parametrize("upgraded", ["the replica", "the node of the client"])
def test_one_replica_and_a_fallback_take_no_write(tmp_path, capsys, upgraded):
    with InstalledCluster(tmp_path, "--cluster-standalone", "yes", *FEW_PARTITIONS, nodes=4,
                          release=BEFORE_VERSION_3) as cluster:
        (*lost, replica), [other] = placed(cluster)
        new, old = (replica, other) if upgraded == "the replica" else (other, replica)
        assert new.stop() == 0
        cluster.install(cluster.nodes.index(new), ROOT)
        cluster.start(cluster.nodes.index(new))
        assert other.client().rpush("jobs", "one") == 1

        doctor(new.address, "", as_json=True)
        findings = json.loads(capsys.readouterr().out)["findings"]
        named = {one.split()[0] for one in findings if "runs release 0.3.0" in one}
        assert named == {node.address for node in (*lost, old)}

        for node in lost:
            node.kill()
        cluster.wait_for_loss(*map(cluster.nodes.index, lost))
        for command in WRITES:
            assert other.link().ask(*command.split()).startswith(b"-NOQUORUM"), command
        if other is new:
            link = other.link()
            assert link.ask(b"KV.CONSISTENCY", b"SLOPPY", b"yes") == b"+OK\r\n"
            assert link.ask(b"INCR", b"id") == b":1\r\n"
