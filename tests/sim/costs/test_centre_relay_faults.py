"""What a failing relay costs, and that a connection keeps its promises beside a relay.

Node 0 is alone in its data centre. It reaches nodes 2 and 3 through node 1.
"""

from contextlib import contextmanager
from itertools import count

import pytest

from cluster.centre_relay import arrivals, receiver, sender
from cluster.placement.keys import stored_key
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
SENDER, RELAY, BEHIND = 0, 1, (2, 3)
VALUE = bytes(range(250)) * 40


@contextmanager
def writing(level="EACH_QUORUM", round_trip_ms=70, **changes):
    with simulated("abbb", round_trip_ms, **changes) as cluster:
        client = cluster.connect(SENDER)
        client.call("KV.CONSISTENCY", "WRITE", level)
        client.call("SET", "first", VALUE)
        cluster.wait_ms(2 * round_trip_ms + 100)
        assert stat(cluster, RELAY, "passed_on") >= 2
        yield cluster, client


def stat(cluster, node, name):
    return cluster.machines[node].node.coordinator.stats()[f"centre_relay_{name}"]


def has(cluster, node, key):
    return cluster.machines[node].node.record(stored_key(0, key.encode())) is not None


def kill(cluster):
    cluster.machines[RELAY].crash(False)


def freeze(cluster):
    cluster.machines[RELAY].pause(4000)


def keep_busy(cluster):
    freeze(cluster)
    for node in (cluster.machines[number].node for number in (SENDER, *BEHIND)):
        for ms in range(100, 4000, 100):
            node.after(ms, node.deliver, node.coordinator.roster.hear_busy, RELAY, 0)


def slow_down(cluster):
    for node in BEHIND:
        cluster.network.slow[RELAY][node] = 8000


def fill_links(cluster):
    cluster.machines[RELAY].node.has_backlog = lambda member: True


def cut_from_neighbour(cluster):
    cluster.network.block([(RELAY, 2), (2, RELAY)], 1)


def cut_from_sender(cluster):
    cluster.network.block([(SENDER, RELAY)], 1)


@pytest.mark.parametrize("round_trip_ms", [2, 300])
@pytest.mark.parametrize("fault, round_trips", [
    (kill, 2), (freeze, 2), (keep_busy, 2), (slow_down, 2), (cut_from_neighbour, 1), (fill_links, 3.5),
    (cut_from_sender, 3.5)])
def test_a_failing_relay_delays_one_write(fault, round_trips, round_trip_ms):
    with writing(round_trip_ms=round_trip_ms) as (cluster, client):
        node, replies, began_ms = cluster.machines[SENDER].node, [], cluster.loop.now_ms
        fault(cluster)
        client.ask([("SET", "k", VALUE)], replies.append)
        while not replies:
            cluster.wait_ms(5)
            assert not any(map(node.coordinator.roster.is_silent, BEHIND))
        assert replies == [b"OK"] and cluster.loop.now_ms - began_ms <= round_trips * round_trip_ms + 200
        cluster.wait_until(lambda: all(has(cluster, member, "k") for member in BEHIND))
        assert stat(cluster, SENDER, "failures")
        with cluster.counting() as traffic:
            client.call("SET", "next", VALUE)
        assert client.took_ms <= round_trip_ms + 5
        assert sum(traffic.byte_count(source=SENDER, target=member) for member in BEHIND) < 1.5 * len(VALUE)
        assert not any(node.hints.tallies[member].count for member in BEHIND)


def test_a_relay_with_a_full_disk_still_serves():
    with writing(keeps_reserve=True) as (cluster, client):
        cluster.machines[RELAY].fill_disk(True)
        client.call("SET", "k", VALUE)
        assert client.round_trips == 1 and not has(cluster, RELAY, "k")


def test_a_frozen_replica_casts_no_doubt_on_the_relay():
    with writing("ALL") as (cluster, client):
        cluster.machines[2].pause(700)
        client.call("SET", "k", VALUE)
        assert client.took_ms >= 700 and stat(cluster, SENDER, "failures") == 0


def test_a_short_frame_does_not_overtake_a_relayed_one():
    with writing("ONE") as (cluster, client):
        freeze(cluster)
        client.pipeline(("SET", "long", VALUE), ("SET", "short", "v"))
        cluster.wait_until(lambda: has(cluster, 2, "short"))
        assert has(cluster, 2, "long")


def test_a_late_copy_is_not_taken_again():
    with writing() as (cluster, client):
        cluster.machines[RELAY].pause(500)
        with cluster.counting() as traffic:
            client.call("SET", "k", VALUE)
            cluster.wait_ms(600)
        assert stat(cluster, RELAY, "passed_on") == 4
        assert traffic.frame_count(kinds="A", source=2) == 1 and stat(cluster, 2, "bytes") == 0


def test_a_frame_does_not_outlive_its_connection():
    with writing("ONE") as (cluster, client):
        cluster.machines[RELAY].pause(300)
        client.call("SET", "k", VALUE)
        cluster.wait_ms(50)
        cluster.machines[SENDER].crash(False)
        cluster.wait_ms(260)
        assert stat(cluster, RELAY, "passed_on") == 4 and not has(cluster, 2, "k")
        cluster.wait_until(lambda: stat(cluster, 2, "bytes") == 0)


def test_held_frames_wait_for_room():
    with writing() as (cluster, client):
        cluster.machines[2].node.takes_requests = lambda: False
        client.call("SET", "k", VALUE)
        cluster.wait_ms(500)
        assert not has(cluster, 2, "k")
        del cluster.machines[2].node.takes_requests
        cluster.wait_ms(20)
        assert has(cluster, 2, "k") and stat(cluster, SENDER, "failures") == 0


def test_duplicates_and_disorder_cost_no_direct_copy():
    with writing("ALL", ordered=False, doubles=0.3, jitter=0.5) as (cluster, client):
        keys = count()
        replies = cluster.load([client], lambda _: [("SET", next(keys), VALUE) for _ in range(5)], 1000)
        assert set(replies) == {b"OK"} and stat(cluster, SENDER, "failures") == 0
        assert all(has(cluster, node, str(key)) for key in range(next(keys)) for node in BEHIND)


def delay_placeholders(cluster):
    cluster.network.slow[SENDER][2] = 500


@pytest.mark.parametrize("module, limit, fault, node, values_max", [
    (sender, "kept_bytes_max", freeze, SENDER, 6), (receiver, "HELD_BYTES_MAX", freeze, 2, 4),
    (arrivals, "early_bytes_max", delay_placeholders, 2, 3)])
def test_memory_is_bounded(monkeypatch, module, limit, fault, node, values_max):
    monkeypatch.setattr(module, limit, 3 * len(VALUE))
    with writing("ONE") as (cluster, client):
        fault(cluster)
        client.pipeline(*[("SET", key, VALUE) for key in range(10)])
        cluster.wait_ms(45)
        assert 0 < stat(cluster, node, "bytes") <= values_max * len(VALUE)
        cluster.wait_until(lambda: all(has(cluster, 2, str(key)) for key in range(10)))
        cluster.wait_until(lambda: stat(cluster, node, "bytes") == 0)


def test_a_connection_goes_on_without_a_frame_that_its_sender_has_given_up(monkeypatch):
    monkeypatch.setattr(sender, "KEPT_MS_MAX", 0)
    monkeypatch.setattr(sender, "EXPIRE_MS", 10)
    with writing("ONE") as (cluster, client):
        freeze(cluster)
        client.pipeline(("SET", "long", VALUE), ("SET", "short", "v"))
        cluster.wait_until(lambda: has(cluster, 2, "short"))
        assert not has(cluster, 2, "long")
        cluster.wait_until(lambda: has(cluster, 2, "long"))


def test_a_frame_beyond_the_limit_goes_directly(monkeypatch):
    monkeypatch.setattr(sender, "FRAME_BYTES_MAX", 2 * len(VALUE))
    with writing("ALL") as (cluster, client):
        client.call("SET", "k", 2 * VALUE)
        assert stat(cluster, SENDER, "sent") == 2


def deliver_at_once(self, link, frame):
    self.deliver(SENDER, link, frame)


def ignore(*_):
    pass


def lose_the_relay():
    test_a_failing_relay_delays_one_write(cut_from_sender, 3.5, 300)


CANARIES = {
    "no-holding": (test_a_short_frame_does_not_overtake_a_relayed_one, receiver.Receiver, "hold",
                   deliver_at_once),
    "no-end": (test_a_frame_does_not_outlive_its_connection, receiver.Receiver, "link_ended", ignore),
    "no-direct-copy": (lose_the_relay, sender.Sender, "go_around", ignore),
    "no-excuse": (lose_the_relay, sender, "excuse_silence", ignore),
}


@pytest.mark.parametrize("canary", CANARIES)
def test_a_canary_is_caught(monkeypatch, canary):
    history, *broken = CANARIES[canary]
    monkeypatch.setattr(*broken)
    with pytest.raises(AssertionError):
        history()
