"""With one replica, as in a server with several `processes`, nothing is asked that need not be."""

from tests.sim.costs.cluster import simulated


def test_an_increment_makes_no_request_to_read():
    with simulated("aa", replication=1) as cluster:
        [owner] = cluster.replicas_of("k")
        requests = cluster.machines[owner].node.coordinator.requests
        for node in range(2):
            client = cluster.connect(node)
            count, before = client.call("INCR", "k"), requests.next_id
            assert client.call("INCR", "k") == count + 1
            assert requests.next_id == before + 1, "only its entry is a request"
