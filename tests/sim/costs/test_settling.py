"""What settled reads add to the frames and the pauses of cluster version 4."""

import random
from collections import Counter

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
KEYS = 200
OF_LEASES = "lrg"                  # they go by the clock, and a period more or less would outweigh all reads


def frames_a_command(dcs, version, name, level="QUORUM"):
    """Four clients at each node use keys that were written a moment ago."""
    def commands(client):
        return [(name, f"k{chances[client].randrange(KEYS)}", *["v"] * (name == "SET"))]

    with simulated(dcs, replication=3, first_version=version, sharing=True,
                   settings={"read-consistency": level, "write-consistency": level}) as cluster:
        clients = [cluster.connect(node) for node in range(len(dcs)) for _ in range(4)]
        chances = {client: random.Random(client.number) for client in clients}
        clients[0].pipeline(*[("SET", f"k{number}", "v") for number in range(KEYS)])
        cluster.load(clients, commands, 600, pause_ms=10)
        with cluster.counting() as traffic:
            replies = cluster.load(clients, commands, 600, pause_ms=10)
        return (traffic.frame_count() - traffic.frame_count(kinds=OF_LEASES)) / len(replies)


@pytest.mark.parametrize("dcs", ["aaa", pytest.param("aaaaa", marks=pytest.mark.long)])
@pytest.mark.parametrize("name, ratio_max", [("GET", 1.03), ("SET", 1.1)])
def test_frames(dcs, name, ratio_max):
    frames = frames_a_command(dcs, NEWEST, name)
    assert frames <= ratio_max * frames_a_command(dcs, OLDEST, name)
    assert frames_a_command(dcs, NEWEST, name, "SERIAL") <= 1.6 * frames


def longest_waits_ms(version, rank):
    """Return {command: its longest wait at the other nodes}, while the replica of a rank is killed."""
    def send(client, name):
        def answered(reply, began_us=cluster.loop.now_us):
            if client.node is None:
                return
            assert not isinstance(reply, Exception)
            longest[name] = max(longest[name], (cluster.loop.now_us - began_us) // 1000)
            cluster.loop.call_later(5, send, client, name)

        words = ("{a}n",) if name == "INCR" else (f"{{a}}{chance.randrange(20)}", *["v"] * (name == "SET"))
        if client.node is not None:
            client.ask([(name, *words)], answered)

    chance, longest = random.Random(1), Counter()
    with simulated("aaa", first_version=version, sharing=True) as cluster:
        for node in range(3):
            for name in "GET", "GET", "SET", "INCR":
                send(cluster.connect(node), name)
        cluster.wait_ms(700)
        cluster.machines[cluster.replicas_of("{a}")[rank]].crash(False)
        cluster.wait_ms(800)
    return longest


@pytest.mark.parametrize("rank", [0, 1])
def test_the_pause_at_a_failure_grows_by_less_than_a_tenth_of_a_second(rank):
    """A GET of a key that is being written waits with that write."""
    before, after = longest_waits_ms(OLDEST, rank), longest_waits_ms(NEWEST, rank)
    assert max(after.values()) < max(before.values()) + 100
