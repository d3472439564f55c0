"""How often a value crosses to another data centre, counted over all bytes on the link."""

from itertools import count
from random import Random

import pytest

from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
VALUE = Random(1).randbytes(10_000)
LEVELS = ("LOCAL_QUORUM", "QUORUM", "EACH_QUORUM", "ONE")
NUMBERS = count()


def one_set(_):
    return [("SET", f"key {next(NUMBERS)}", VALUE)]


def one_mset(_):
    tag = next(NUMBERS)
    return [("MSET", f"{{{tag}}}a", VALUE[:5000], f"{{{tag}}}b", VALUE[5000:])]


def write_from_a(cluster, level, commands_of=one_set, database=0):
    """Let clients at each node of centre a write. Return the Traffic, and the most copies for one centre."""
    dcs = cluster.options.dcs
    clients = [cluster.connect(node, database) for node, dc in enumerate(dcs) if dc == "a" for _ in range(3)]
    for client in clients:
        client.call("KV.CONSISTENCY", "READ", level.removeprefix("EACH_"), "WRITE", level)
    with cluster.counting() as traffic:
        replies = cluster.load(clients, commands_of, 500, pause_ms=70)
        cluster.wait_ms(150)
    assert set(replies) == {b"OK"}
    crossed = [sum(traffic.byte_count(target=node, far=True) for node in range(len(dcs)) if dcs[node] == dc)
               for dc in set(dcs)]
    return traffic, max(crossed) / len(replies) / len(VALUE)


@pytest.mark.parametrize("dcs", ["aaabbb", "aaabbbccc", "aaaabbbbb"])
def test_a_set_crosses_once(dcs):
    with simulated(dcs, 70, dict.fromkeys(dcs, 3), jitter=0.2) as cluster:
        for level in LEVELS:
            assert 1 <= write_from_a(cluster, level)[1] <= 1.5, level
        cluster.wait_ms(200)
        for machine in cluster.machines:
            stats = machine.node.coordinator.stats()
            assert stats["centre_relay_failures"] == stats["centre_relay_bytes"] == 0
            assert machine.node.hints.is_empty()


@pytest.mark.parametrize("commands_of, database", [(one_mset, 0), (one_set, 1)])
def test_bundles_and_entries_cross_once(commands_of, database):
    with simulated("aaabbb", 70, jitter=0.2) as cluster:
        for level in LEVELS:
            assert 1 <= write_from_a(cluster, level, commands_of, database)[1] <= 1.5, level


@pytest.mark.parametrize("dcs", ["aaa", "abc"])
def test_nothing_is_relayed_without_two_far_replicas_in_one_centre(dcs):
    with simulated(dcs, 70) as cluster:
        assert write_from_a(cluster, "QUORUM")[0].frame_count(kinds="ox") == 0


def test_short_frames_go_directly():
    with simulated("abb", 70) as cluster:
        assert write_from_a(cluster, "QUORUM", lambda _: [("SET", "k", "v")])[0].frame_count(kinds="ox") == 0
