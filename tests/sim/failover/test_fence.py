"""A scripted history in which only the fence keeps an acknowledged SET (cluster/commits/fence.py).

Random histories seldom lose one without the fence, because all of this has to come together:

    the leader is cut off with a command of the key that no other replica has logged
    that command has a later stamp than the SET, which takes a clock that is ahead
    the cut outlasts the leader's read lease, so that the SET is acknowledged without the leader
    no election discards the command, and no later SET hides the loss
"""

import pytest

from tests.sim.costs.cluster import PATIENCE_MS, simulated
from tests.sim.failover.canaries import NoFence

pytestmark = pytest.mark.slow
AHEAD_MS = 200                 # a node does not follow a step of more than half of `max-clock-drift`
STAMPING_MS = 20               # by then the leader has read the key and stamped its command
LAYOUTS = [("aaa", 0, "QUORUM"), ("abc", 70, "QUORUM"), ("aaabbb", 70, "QUORUM"),
           ("aaabb", 70, "LOCAL_QUORUM")]


def value_after_a_set_beside_the_leader(cluster, level):
    """Append "+" to "old" at a leader that is cut off, and set "new" at the next replica."""
    voters = [node for node in cluster.replicas_of("k")
              if level == "QUORUM" or cluster.options.dcs[node] == "a"]
    leader, replies = voters[0], []
    appender, setter = map(cluster.connect, voters[:2])
    for client in appender, setter:
        client.call("KV.CONSISTENCY", "READ", level, "WRITE", level)
    cluster.load([appender], lambda _: [("SET", "k", "old", "GET")], 2000, pause_ms=100)
    appender.ask([("APPEND", "k", "+")], replies.append)
    if level == "LOCAL_QUORUM":            # without a read lease, it has to ask the others first
        with cluster.counting() as traffic:
            cluster.wait_until(lambda: traffic.frame_count(kinds="R"))
    outward = [(leader, node) for node in range(len(cluster.machines)) if node != leader]
    cluster.network.block(outward, 1)
    cluster.machines[leader].offset_ms += AHEAD_MS
    cluster.wait_ms(STAMPING_MS)
    inward = [pair[::-1] for pair in outward]
    cluster.network.block(inward, 1)
    assert setter.call("SET", "k", "new") == b"OK"
    cluster.network.block(outward + inward, -1)
    cluster.wait_until(lambda: replies)
    return setter.call("GET", "k")


@pytest.mark.parametrize("dcs, round_trip_ms, level", LAYOUTS)
def test_the_set_is_kept(dcs, round_trip_ms, level):
    with simulated(dcs, round_trip_ms, break_ms=(PATIENCE_MS, PATIENCE_MS)) as cluster:
        assert value_after_a_set_beside_the_leader(cluster, level) in (b"new", b"new+")


@pytest.mark.parametrize("dcs, round_trip_ms, level", LAYOUTS)
def test_the_canary_loses_it(dcs, round_trip_ms, level):
    with simulated(dcs, round_trip_ms, break_ms=(PATIENCE_MS, PATIENCE_MS)) as cluster:
        for machine in cluster.machines:
            NoFence(cluster).started(machine.node)
        assert value_after_a_set_beside_the_leader(cluster, level) == b"old+"
