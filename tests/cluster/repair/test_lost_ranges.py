"""No part of a lost range stays lost, wherever it begins and ends."""

from contextlib import closing
from itertools import combinations

import pytest

from engine.files.losses import Loss
from tests.cluster.repair.replicas import Replicas

# The bounds of zones and partitions, and keys just beside them. The node's own records lie between the lists.
AMONG_KEYS = [b"", b"\x00", b"\x00\x00", b"\x10", b"\x10\x00", b"\x10\x00\x01", b"\x3f\xff\xff", b"\x40"]
AMONG_OTHERS = [b"\x50", b"\x7f\xff", b"\x80", b"\x80\x00", b"\x80\x62\x01", b"\x90", b"\x90\x00", b"\xc0"]


@pytest.mark.parametrize("bounds", [AMONG_KEYS, AMONG_OTHERS], ids=["keys", "hints and items"])
def test_all_of_it_is_mended(tmp_path, bounds):
    with closing(Replicas(tmp_path)) as cluster:
        cluster.store(range(3), b"key", b"value")
        cluster.run_for(10_000)
        node = cluster.nodes[0]
        for number, (start, end) in enumerate(combinations(bounds, 2)):
            node.engine.use_losses([Loss(start, end, 1, 2, 1000 + number, 0, b"")])
            node.whole.mender.on_loss()
            cluster.run_for(500)
            assert [(loss.start, loss.end) for loss in node.engine.losses] == [], (start, end)
        assert node.replica.refilling_count == 0 and cluster.contents(0) == cluster.contents(1)
