"""`--wait` does not cut a conversion short, which may take as long as there is data."""

import itertools
from types import SimpleNamespace

import pytest

from cluster.members.founding import PREPARING
from resp_kv.cli.failure import Failure
from resp_kv.cli.local import cluster

CONVERTING = f"says 'CLUSTERDOWN the cluster is not formed yet: waiting until 127.0.0.1:7001 {PREPARING}'"
NO_SIGNALS = SimpleNamespace(asked=0, wait=lambda *_: [])


def node(number, phrase, looks):
    """A node that lacks something for so many looks."""
    return SimpleNamespace(number=number, pid=1, log="", lacks=iter([phrase] * looks + [None]).__next__)


def test_the_time_counts_only_while_some_node_has_another_reason(monkeypatch):
    monkeypatch.setattr(cluster, "time", SimpleNamespace(monotonic=itertools.count().__next__))
    assert cluster._wait_until_ready([node(1, CONVERTING, 100), node(2, CONVERTING, 100)], NO_SIGNALS, 10)
    with pytest.raises(Failure, match="too many partitions"):
        cluster._wait_until_ready([node(1, "too many partitions", 100), node(2, CONVERTING, 100)],
                                  NO_SIGNALS, 10)
