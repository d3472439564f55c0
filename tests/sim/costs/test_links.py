"""The simulator's long links take their time, and count what crosses them."""

import pytest

from tests.sim.costs.cluster import simulated


@pytest.mark.parametrize("round_trip_ms", [20, 300])
def test_a_write_at_all_crosses_to_each_centre_in_one_round_trip(round_trip_ms):
    with simulated("abc", round_trip_ms) as cluster:
        client = cluster.connect(cluster.replicas_of("k")[0])
        client.call("KV.CONSISTENCY", "WRITE", "ALL")
        with cluster.counting() as traffic:
            client.call("SET", "k", cluster.random.randbytes(10_000))
        assert client.round_trips == 1
        assert 20_000 < traffic.byte_count(far=True, kinds="W") < 21_000, traffic
        assert traffic.frame_count(far=False) == 0


def test_jitter_adds_up_to_its_share_of_the_distance():
    with simulated("ab", 100, jitter=0.2) as cluster:
        client, took_ms = cluster.connect(cluster.replicas_of("k")[0]), []
        for _ in range(20):
            client.call("SET", "k", "v")
            took_ms.append(client.took_ms)
        assert 100 < min(took_ms) < 108 and 112 < max(took_ms) < 125
