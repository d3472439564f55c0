"""Release 0.4.0 counts no keys. HOTKEYS TOP names such a node, and `top` works without it."""

import json

import pytest

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.conftest import PATIENT
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_hot_keys import reading
from tests.upgrade.releases import BEFORE_VERSION_4, InstalledCluster
from tests.upgrade.test_users import replace

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]


def hot_at(node):
    return json.loads(forking.run("top", "--json", "--at", node.address).stdout)["hot"]


def test_beside_an_old_node(tmp_path):
    with InstalledCluster(tmp_path, *FEW_PARTITIONS, *PATIENT, release=BEFORE_VERSION_4,
                          nodes=2) as cluster:
        replace(cluster, 0, ROOT)
        with reading(cluster[0].client(), "key"):
            eventually(lambda: [row["key"] for row in hot_at(cluster[0])["keys"]] == ["key"])
        assert hot_at(cluster[0])["missing"] == [cluster[1].address]
        assert "runs an older resp-kv" in hot_at(cluster[1])["error"]
        assert cluster[1].client().execute_command("ACL SETUSER ops +hotkeys|top")
