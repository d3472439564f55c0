"""Under a steady load a read stays at its replica, and a write wakes one other node."""

import random
from collections import Counter
from contextlib import contextmanager

import pytest

from tests.sim.costs.cluster import simulated

KEYS = [f"key:{n}" for n in range(2000)]
READ_FRAMES, WRITE_FRAMES = "RpX", b"WFa"
REPORTED_MS = 250                  # after a write, by which the other replicas know that it is settled


def mix(write_share, read=("GET",), write=("SET", "value"), keys=KEYS):
    def commands_of(_client):
        name, *words = write if chance.random() < write_share else read
        return [(name, chance.choice(keys), *words)]

    chance = random.Random(1)
    return commands_of


def shared_at(cluster, node):
    return cluster.machines[node].node.coordinator.leases.stats()["leases_shared"]


@contextmanager
def noting_wakeups(cluster):
    """Collect (moment, link) of the frames with writes. Those of one turn leave at the same moment."""
    def transmit(link, epoch, is_answer, frame):
        if frame[8:9] in WRITE_FRAMES:
            wakeups[cluster.loop.now_us, id(link)] += 1
        usual(link, epoch, is_answer, frame)

    wakeups, usual = Counter(), cluster.network.transmit
    cluster.network.transmit = transmit
    yield wakeups
    del cluster.network.transmit


@pytest.mark.parametrize(("nodes", "write_share", "read"), [
    ([0], 0, "GET"), ([0], 0, "HGETALL"), ([0], 0.5, "GET"), ([0, 1, 2], 0, "GET"), ([0, 1, 2], 0.05, "GET")])
def test_steady_reads_at_a_replica_forward_nothing(nodes, write_share, read):
    """Each partition is read less than once a second. No key is read while its write may be unreported."""
    def commands_of(client):
        while True:
            [(name, key, *words)] = mixed(client)
            if name != read:
                written_ms[key] = cluster.loop.now_ms
            if name != read or cluster.loop.now_ms > written_ms.get(key, 0) + REPORTED_MS:
                return [(name, key, *words)]

    mixed, written_ms = mix(write_share, (read,)), {}
    with simulated("aaa", partitions=256) as cluster:
        clients = [cluster.connect(node) for node in nodes]
        cluster.load(clients, commands_of, 1500, pause_ms=5)
        with cluster.counting() as traffic:
            replies = cluster.load(clients, commands_of, 3000, pause_ms=5)
        assert len(replies) > 500
        assert traffic.frame_count(kinds=READ_FRAMES) == 0, traffic


def test_a_cluster_client_forwards_nothing_and_shares_nothing():
    with simulated("aaa", partitions=256) as cluster:
        clients = [cluster.connect(0)]
        commands_of = mix(0, keys=[key for key in KEYS if cluster.replicas_of(key)[0] == 0])
        cluster.load(clients, commands_of, 1500, pause_ms=10)
        with cluster.counting() as traffic:
            cluster.load(clients, commands_of, 3000, pause_ms=10)
        assert traffic.frame_count(kinds=READ_FRAMES) == 0, traffic
        assert shared_at(cluster, 0) == 0


def test_sharing_follows_the_load():
    with simulated("aaa", partitions=256) as cluster:
        clients = [cluster.connect(node) for node in range(3)]
        for write_share, is_shared in ((0.05, True), (0.8, False), (0.05, True)):
            cluster.load(clients, mix(write_share), 3000, pause_ms=5)
            assert sum(shared_at(cluster, node) for node in range(3)) == 2 * 256 * is_shared
        cluster.wait_ms(4000)
        assert not any(shared_at(cluster, node) for node in range(3))


@pytest.mark.parametrize(("database", "write"), [
    (0, ("SET", "value")), (1, ("SET", "value")), (1, ("INCR",))])
def test_frequent_writes_wake_one_other_node_each(database, write):
    with simulated("aaa") as cluster:
        clients = [cluster.connect(cluster.replicas_of("any", 1)[0], database)]
        cluster.load(clients, mix(1, write=write), 300)
        cluster.wait_ms(10)
        with noting_wakeups(cluster) as wakeups:
            count = len(cluster.load(clients, mix(1, write=write), 300))
            cluster.wait_ms(10)
        assert wakeups.total() == 2 * count
        assert len(wakeups) < 1.1 * count


@pytest.mark.parametrize(("level", "pause_ms"), [("QUORUM", 10), ("ALL", 0), ("ONE", 0)])
@pytest.mark.parametrize("database", [0, 1])
def test_no_frame_waits_for_rare_writes_or_at_other_levels(database, level, pause_ms):
    with simulated("aaa") as cluster:
        client = cluster.connect(cluster.replicas_of("key", database)[0], database)
        client.call("KV.CONSISTENCY", "WRITE", level)
        for _ in range(100):
            client.call("SET", "key", "value")
            assert not client.node.unhurried
            cluster.wait_ms(pause_ms)


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("follower", [1, 2])
def test_a_frozen_follower_delays_few_writes_and_only_briefly(database, follower):
    with simulated("aaa") as cluster:
        replicas = cluster.replicas_of("key", database)
        client = cluster.connect(replicas[0], database)
        cluster.load([client], mix(1, keys=["key"]), 300)
        cluster.machines[replicas[follower]].paused = True
        waits_ms = []
        for _ in range(600):
            client.call("SET", "key", "value")
            waits_ms.append(client.took_ms)
        assert max(waits_ms) < 7
        assert sum(ms > 3 for ms in waits_ms) <= 2
