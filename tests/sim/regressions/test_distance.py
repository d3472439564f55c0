"""Faults of the product that showed only with distant data centres among other faults."""

import pytest

from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("dcs", ["abc", "aaabbb"])
def test_plain_writes_outlast_the_election_that_holds_them_back(dcs):
    with simulated(dcs, 300, jitter=0.3) as cluster:
        leader, *others = cluster.replicas_of("{t}")
        clients = [cluster.connect(node) for node in others]
        cluster.load([cluster.connect(leader)], lambda _: [("INCR", "{t}n")], 3000)
        cluster.machines[leader].crash(False)
        replies = cluster.load(clients, lambda _: [("SET", "{t}k", "v")], 1000)
        assert set(replies) == {b"OK"}
