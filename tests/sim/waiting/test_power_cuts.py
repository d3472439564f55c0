"""At a distance, a replica whose disk keeps a pop also keeps the note that its client may not have it."""

from unittest.mock import patch

import pytest

from tests.sim import machine
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow

LEADER, FOLLOWER = 0, 1
ROUND_TRIP_MS = 70


def left_after_power_cut(database, origin, round_trips, intact):
    """Cut all power so long after a BRPOP. Only the `intact` replicas keep what was not synced. Return
    the replies that had come by then, and the list after the restart."""
    with simulated("abc", ROUND_TRIP_MS) as cluster:
        replicas, replies = cluster.replicas_of("q", database), []
        client = cluster.connect(replicas[origin], database)
        client.call("RPUSH", "q", "a", "b")
        cluster.load([client], lambda _: [("INCR", "{q}warm")], 1500, 100)
        client.ask([("BRPOP", "q", 0)], replies.append)
        cluster.wait_until(lambda: cluster.machines[replicas[LEADER]].node.member.blocked.pending_pops.pops)
        cluster.wait_ms(round_trips * ROUND_TRIP_MS)
        delivered = list(replies)
        for one in cluster.machines:
            kept = "everything" if replicas.index(one.number) in intact else "nothing"
            with patch.object(machine, "VARIANTS", [kept]):
                one.crash(True)
        for one in cluster.machines:
            one.start()
        cluster.wait_ms(10_000)
        return delivered, cluster.connect(0, database).call("LRANGE", "q", 0, -1)


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("origin", [LEADER, FOLLOWER])
def test_an_undelivered_element_returns_although_its_leader_has_forgotten_the_pop(database, origin):
    assert left_after_power_cut(database, origin, 0.75, [FOLLOWER]) == ([], [b"a", b"b"])


@pytest.mark.parametrize("origin", [LEADER, FOLLOWER])
def test_a_confirmed_element_does_not_return(origin):
    assert left_after_power_cut(1, origin, 3, range(3)) == ([[b"q", b"b"]], [b"a"])
