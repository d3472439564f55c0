"""The backlog of a data centre has each write from its acknowledgement until it has arrived there."""

from cluster.standing.centres import centres_of
from tests.sim.costs.cluster import simulated


def test_a_write_is_in_the_backlog_on_its_way_and_as_a_hint():
    def backlog():
        return sum(centres_of(machine.node.coordinator)[1].backlog for machine in cluster.machines)

    with simulated("aaabb", 200) as cluster:
        client = cluster.connect(0)
        assert 200 <= centres_of(client.node.coordinator)[1].round_trip_ms < 205
        client.call("SET", "k", "v")
        assert backlog() == 2
        cluster.wait_ms(300)
        assert backlog() == 0
        cluster.network.block([(one, other) for one in range(3) for other in (3, 4)], 1)
        client.call("SET", "k", "w")
        for _ in range(10):
            cluster.wait_ms(500)
            assert backlog() == 2
        cluster.network.heal()
        cluster.wait_until(lambda: backlog() == 0)
