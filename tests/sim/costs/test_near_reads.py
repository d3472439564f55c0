"""Reads at ONE stay in their client's data centre, and quorum reads ask the nearest replicas that suffice."""

import pytest

from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow

ROUND_TRIP_MS = 70
FIELDS = 300
REQUESTS = "RXp"               # reads, forwarded commands and forwarded GETs
READS = [
    (("GET", "{k}a"), b"1"),
    (("MGET", "{k}a", "{k}b"), [b"1", b"2"]),
    (("MGET", "{k}a", "{k}b", "other"), [b"1", b"2", None]),
    (("EXISTS", "{k}a", "{k}b"), 2),
    (("HGETALL", "{k}small"), [b"f", b"v"]),
    (("HLEN", "{k}large"), FIELDS),
    (("LRANGE", "{k}list", 0, -1), [b"%d" % number for number in range(FIELDS)]),
    (("XRANGE", "{k}stream", "-", "+", "COUNT", 1), [[b"1-1", [b"f", b"v"]]]),
    (("XREAD", "COUNT", 1, "STREAMS", "{k}stream", 0), [[b"{k}stream", [[b"1-1", [b"f", b"v"]]]]]),
    (("SINTERCARD", 2, "{k}set", "{k}set"), FIELDS),
    (("SORT_RO", "{k}list", "LIMIT", 0, 1), [b"0"]),
    (("EVAL_RO", "return redis.call('HLEN', KEYS[1]) + redis.call('GET', '{k}b')", 1, "{k}large"),
     FIELDS + 2),
]


def two_centres():
    """Each centre has one node without a copy of a key."""
    return simulated("aaabbb", ROUND_TRIP_MS, replication={"a": 2, "b": 2})


def fill(cluster, database):
    cluster.connect(0, database).pipeline(
        ("MSET", "{k}a", 1, "{k}b", 2), ("HSET", "{k}small", "f", "v"),
        ("HSET", "{k}large", *range(2 * FIELDS)), ("RPUSH", "{k}list", *range(FIELDS)),
        ("SADD", "{k}set", *range(FIELDS)),
        *[("XADD", "{k}stream", f"1-{number}", "f", "v") for number in range(1, 100)])
    cluster.wait_ms(5 * ROUND_TRIP_MS)


def reader(cluster, node, database=0, write="ONE"):
    client = cluster.connect(node, database)
    client.call("KV.CONSISTENCY", "READ", "ONE", "WRITE", write)
    return client


def far_from_coordinator(cluster):
    """Return the replicas of the keys in the other centre than their coordinator's, and its third node."""
    replicas, dcs = cluster.replicas_of("k"), cluster.options.dcs
    nodes = [node for node, dc in enumerate(dcs) if dc != dcs[replicas[0]]]
    [outsider] = set(nodes) - set(replicas)
    return [node for node in replicas if node in nodes], outsider


@pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
def test_no_read_at_one_crosses_a_long_link(database):
    with two_centres() as cluster:
        fill(cluster, database)
        for node in range(6):
            for write in ("QUORUM", "ONE"):
                client = reader(cluster, node, database, write)
                for command, reply in READS:
                    with cluster.counting() as traffic:
                        assert client.call(*command) == reply
                    assert (client.round_trips, traffic.frame_count(far=True, kinds=REQUESTS)) == (0, 0), (
                        node, write, command)
            assert client.pipeline(("MULTI",), ("GET", "{k}a"), ("EXEC",)) == [b"1"]
            assert client.round_trips == 0


def test_writes_and_watching_clients_keep_their_coordinator():
    with two_centres() as cluster:
        clients = [reader(cluster, node) for node in range(6)]
        replies = cluster.load(clients, lambda _: [("INCR", "k")], 300, pause_ms=20)
        assert sorted(replies) == list(range(1, len(replies) + 1))

        _, outsider = far_from_coordinator(cluster)
        client, writer = clients[outsider], reader(cluster, outsider)
        writer.ask([("INCR", "k")], replies.append)
        client.call("MGET", "{k}a", "{k}b")
        assert client.round_trips == 0, "another client's write has taken it along"

        client.call("WATCH", "{k}a")
        for command in (("GET", "{k}a"), ("MGET", "{k}a", "{k}b")):
            client.call(*command)
            assert client.round_trips == 1


def test_a_read_at_one_goes_far_only_when_no_near_replica_answers():
    with two_centres() as cluster:
        fill(cluster, 0)
        near, outsider = far_from_coordinator(cluster)
        client = reader(cluster, outsider)
        for round_trips, node in enumerate(near):
            cluster.machines[node].pause(60_000)
            for command, reply in READS[:2]:
                assert client.call(*command) == reply
            for command, reply in READS[:2]:               # now its node knows who is silent
                assert client.call(*command) == reply
                assert client.took_ms // ROUND_TRIP_MS == round_trips


def test_a_quorum_read_asks_the_nearest_replicas_that_suffice():
    with simulated("aabbcc", 200, lease_reads=False) as cluster:
        usual_ms = cluster.network.distance_ms
        cluster.network.distance_ms = lambda one, other: usual_ms(one, other) / (
            1 if {one, other} & {2, 3} else 10)
        cluster.wait_ms(10_000)
        client = cluster.connect(0)
        with cluster.counting() as traffic:
            for number in range(20):
                client.call("GET", number)
        assert [traffic.frame_count(kinds="R", target=node) for node in range(6)] == [0, 20, 0, 0, 20, 20]
