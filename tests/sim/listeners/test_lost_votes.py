"""A subscriber hears once of a key that has expired while its node was cut off."""

import pytest

from tests.sim.costs.cluster import simulated
from tests.sim.listeners.test_interest import both_ways, client_at, outsiders, texts

pytestmark = pytest.mark.slow

LISTEN = ("CONFIG", "SET", "notify-keyspace-events", "Ex"), ("SUBSCRIBE", "__keyevent@0__:expired")


@pytest.fixture
def cluster():
    with simulated("aaaa", replication=3, break_ms=(100, 100)) as made:
        yield made


def expire(cluster, key):
    cluster.connect(cluster.replicas_of(key)[0]).call("SET", key, 1, "PX", 300)
    cluster.wait_ms(1500)


def test_votes_that_a_broken_connection_has_lost_are_repeated(cluster):
    [node] = outsiders(cluster)
    client, pairs = client_at(cluster, node, *LISTEN), both_ways(node, cluster.replicas_of("k"))
    expire(cluster, "{k}before")
    cluster.network.block(pairs, 1)
    expire(cluster, "k")
    assert texts(client) == [b"{k}before"]
    cluster.network.block(pairs, -1)
    cluster.wait_ms(2000)
    assert texts(client) == [b"{k}before", b"k"]


def test_a_restarted_node_does_not_announce_a_key_again(cluster):
    [node] = outsiders(cluster)
    client, pairs = client_at(cluster, node, *LISTEN), both_ways(node, cluster.replicas_of("k"))
    expire(cluster, "{k}before")
    assert texts(client) == [b"{k}before"]
    cluster.machines[node].crash(False)
    cluster.network.block(pairs, 1)
    cluster.machines[node].start()
    client = client_at(cluster, node, *LISTEN)
    cluster.network.block(pairs, -1)
    cluster.wait_ms(2000)
    expire(cluster, "k")
    assert texts(client) == [b"k"]
