"""Each thing that waits for the newest cluster version, beside a node of the release before and after it."""

import pytest

from cluster.placement.cluster_version import NEWEST
from tests.e2e.conftest import PATIENT
from tests.e2e.server import ROOT
from tests.upgrade.releases import InstalledCluster

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]
KEYS = 20                          # so that each node leads some of them


def events_of_moves(node, prefix):
    """Move keys from a spread database to a whole one, and return the events where they were."""
    client = node.client(decode_responses=True)
    with client.pubsub() as listener:
        listener.psubscribe(f"__keyspace@0__:{prefix}*")
        assert listener.get_message(timeout=60)["type"] == "psubscribe"
        for number in range(KEYS):
            assert client.set(f"{prefix}{number}", number) and client.move(f"{prefix}{number}", 1)
        return {listener.get_message(timeout=60)["data"] for _ in range(KEYS)}


def test_the_event_of_a_move_waits_for_version_5(tmp_path):
    with InstalledCluster(tmp_path, "--cluster-partitions", "8", "--cluster-version", "4", *PATIENT,
                          "--notify-keyspace-events", "Kg", nodes=2, start=False) as cluster:
        cluster.install(0, ROOT)
        cluster.mend()
        assert events_of_moves(cluster[0], "before") == {"del"}
        assert cluster[1].stop() == 0
        cluster.install(1, ROOT)
        cluster.start(1)
        assert cluster[0].client().execute_command("KV.TOPOLOGY", "UPGRADE") == NEWEST
        assert events_of_moves(cluster[0], "after") == {"move_from"}
