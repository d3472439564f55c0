"""Faults of the product that showed only with distant data centres among other faults."""

import pytest

from cluster.placement.keys import stored_key
from cluster.quorum.levels import QUORUM
from resp_kv.routing.execute.plain_writes import PlainWrite, PlainWriteJob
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


def test_no_deputy_campaigns_against_a_leader_that_answers():
    with simulated("aaabbb", 300) as cluster:
        leader, deputy, *_ = cluster.replicas_of("k")
        cluster.load([cluster.connect(leader)], lambda _: [("INCR", "k")], 2000)
        node = cluster.machines[deputy].node
        [election] = [one.election for one in node.leaders if one.log.leader == leader]
        with cluster.counting() as traffic:
            node.deliver(node.coordinator.leases.fence.call_election, election.plan, election)
            cluster.wait_ms(100)
        assert traffic.frame_count(kinds="v") == 0


def test_plain_writes_that_go_on_in_the_log_share_their_reads():
    """Every second one yields to the one before it, and so has to know whether that has a missed range."""
    with simulated("abc", 300, lease_reads=False) as cluster:
        leader = cluster.replicas_of("k")[0]
        cluster.connect(leader).call("INCR", "k")
        node, errors = cluster.machines[leader].node, []
        for number in range(20):
            write = PlainWrite(0, node.clock.last + number, 2, 1 if number % 2 else 2 ** 64 - 1, 0)
            job = PlainWriteJob(node.router.node, stored_key(0, b"k"), b"v", write, QUORUM, 2000)
            node.deliver(node.router.run, job, lambda _, error: errors.append(error))
        cluster.wait_ms(5 * 300)
        assert errors == [None] * 20
