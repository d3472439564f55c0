"""A node that speaks the bus protocol before today's cannot share a cluster with today's nodes."""

from pathlib import Path

import pytest

from resp_kv.shell.cluster.handshake import PROTOCOL
from tests.e2e.cluster import Cluster
from tests.e2e.server import eventually

pytestmark = pytest.mark.slow
ADVICE = "Stop all nodes, update them, and start them again"


def test_an_old_node_is_refused_until_it_is_updated(tmp_path):
    with Cluster(tmp_path, "--cluster-partitions", "16") as cluster:
        old = cluster[0]
        assert old.client().incr("n") == 1
        assert old.stop() == 0
        old.module = "tests.e2e.protocol_6"
        old.start()
        eventually(lambda: f"bus protocol 6 is spoken there, {PROTOCOL} here" in cluster[1].log)
        eventually(lambda: f"bus protocol {PROTOCOL} is spoken there, 6 here" in old.log)
        assert ADVICE in cluster[1].log
        assert cluster[1].client().incr("n") == 2

        assert old.stop() == 0
        old.module = "resp_kv"
        cluster.start(0)
        assert old.client().incr("n") == 3


def test_the_manual_names_the_version():
    manual = Path(__file__).parents[2] / "docs/internals/wire-format.md"
    assert f"The handshake has version {PROTOCOL}." in manual.read_text()
