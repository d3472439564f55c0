"""A leader is cut off with an entry in flight, and then changes the same collection without a log."""

import pytest

from tests.sim.costs.cluster import simulated
from tests.sim.costs.test_shared_reads import connect

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("count, level", [(3, "ONE"), (4, "QUORUM")], ids=["ONE", "fallbacks"])
def test_an_acknowledged_addition_outlives_commands_without_a_log(count, level):
    with simulated("a" * count, replication=3) as cluster:
        leader, *followers = cluster.replicas_of("k")
        client, cut_off = cluster.connect(followers[0]), connect(cluster, leader, level, level)
        cluster.load([client], lambda _: [("INCR", "{k}n")], 500, 50)
        inward = [(one, other) for one in followers for other in range(count) if other not in followers]
        outward = [(other, one) for one, other in inward]

        engine = cluster.machines[leader].node.engine
        position, replies = engine.written_position, []
        client.ask([("SADD", "k", "acknowledged")], replies.append)
        cluster.wait_until(lambda: engine.written_position > position)
        cluster.network.block(inward, 1)
        cluster.wait_ms(2)                 # the entry reaches the followers
        cluster.network.block(outward, 1)
        cluster.wait_ms(8000)
        assert replies == [1] and client.call("SMEMBERS", "k") == [b"acknowledged"]

        assert cut_off.call("SMEMBERS", "k") == []
        assert cut_off.call("SADD", "k", "other") == cut_off.call("SREM", "k", "other") == 1
        cluster.network.block(inward + outward, -1)
        cluster.wait_ms(5000)
        members = connect(cluster, leader, "ALL", "ALL").call("SMEMBERS", "k")
        assert members == [b"acknowledged"]
