"""Release 0.4.0 ignores the wait that a leader reports, and `doctor` reads its slow log without causes."""

import json

import pytest

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, accepted
from tests.e2e.conftest import PATIENT
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster
from tests.upgrade.test_users import replace

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]


def test_beside_an_old_node(tmp_path):
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, *PATIENT, "--appendfsync", "always",
                          release=BEFORE_VERSION_4, nodes=2) as cluster:
        replace(cluster, 0, ROOT)
        old = cluster[1].client()
        accepted(lambda: old.set("k", "v"))
        old.config_set("slowlog-log-slower-than", 0)
        assert [old.incr(f"key{number}") for number in range(100)] == [1] * 100
        doctor = "doctor", "--at", cluster[0].address
        eventually(lambda: (cluster[1].address, None) in [
            (entry["at"], entry.get("cause"))
            for entry in json.loads(forking.run(*doctor, "--json").stdout)["slow_commands"]])
        eventually(lambda: "commands took long. The slowest was" in forking.run(*doctor).stdout)
