"""A burst waits at its clients' node if it needs another data centre, and not in the link to that."""

import pytest

from resp_kv.routing.pipeline.distant_writes import FIRST_BYTES
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
VALUE = bytes(20_000)


def burst(cluster, command="SET", clients=6, each=10):
    """Begin pipelines at node 0. Return the list that gets all their replies."""
    replies = []
    for client in [cluster.connect(0) for _ in range(clients)]:
        for number in range(each):
            client.ask([(command, f"{client.number}:{number}", VALUE)], replies.append)
    return replies


@pytest.mark.parametrize("dcs, command, reply", [("abc", "SET", b"OK"), ("aabb", "RPUSH", 1)])
def test_a_burst_crosses_a_window_at_a_time(dcs, command, reply):
    with simulated(dcs, round_trip_ms=70) as cluster:
        with cluster.counting() as traffic:
            replies = burst(cluster, command)
            cluster.wait_ms(60)
        assert traffic.byte_count(far=True) < 4 * FIRST_BYTES
        cluster.wait_until(lambda: len(replies) == 60)
        assert set(replies) == {reply}


def test_a_majority_nearby_takes_no_turns():
    with simulated("aab", round_trip_ms=300) as cluster:
        replies = burst(cluster)
        turns = cluster.machines[0].node.traffic.large_commands.distant
        cluster.wait_until(lambda: len(replies) == 60)
        assert set(replies) == {b"OK"} and not turns.ended


def test_local_writers_pass_a_burst():
    with simulated("abc", round_trip_ms=300) as cluster:
        local, naming = cluster.connect(0), cluster.connect(0)
        local.call("KV.CONSISTENCY", "WRITE", "LOCAL_QUORUM")
        replies = burst(cluster)
        cluster.wait_ms(10)
        local.call("SET", "local", 5 * VALUE)
        naming.call("KV.SET", "named", VALUE, "LEVEL", "LOCAL_ONE")
        assert not replies


def test_neither_a_long_pipeline_nor_a_blocked_client_keeps_the_turns(monkeypatch):
    monkeypatch.setattr("resp_kv.routing.pipeline.distant_writes.bytes_max", 1000)
    with simulated("abc", round_trip_ms=70) as cluster:
        cluster.connect(0).ask([("BLPOP", "k" * 2000, 0)], lambda _: None)
        replies = burst(cluster, clients=1)
        cluster.wait_ms(10)
        cluster.connect(0).call("SET", "other", VALUE)
        assert len(replies) <= 3


@pytest.mark.parametrize("is_streaming", [False, True])
def test_a_read_waits_while_long_answers_arrive(monkeypatch, is_streaming):
    with simulated("abc", round_trip_ms=70, gossip_ms=5000) as cluster:
        client, replies = cluster.connect(0), []
        client.call("KV.CONSISTENCY", "READ", "ALL")
        monkeypatch.setattr(cluster.machines[0].node.coordinator.env, "is_streaming", lambda _: is_streaming)
        cluster.machines[1].pause(5600)
        client.ask([("GET", "k")], replies.append)
        cluster.wait_until(lambda: replies)
        assert isinstance(replies[0], ReplyError) != is_streaming
