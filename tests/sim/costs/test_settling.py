"""What settled reads add to the frames and the pauses. Those without them were counted in release 0.6.0, at
cluster version 4."""

import random
from collections import Counter

import pytest

from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
KEYS = 200
UNSETTLED_FRAMES = {"aaa": {"GET": 0.0194, "SET": 4.032}, "aaaaa": {"GET": 0.799, "SET": 4.843}}
UNSETTLED_PAUSES_MS = 413, 327     # by the rank of the replica that is killed
OF_LEASES = "lrg"                  # they go by the clock, and a period more or less would outweigh all reads


def frames_a_command(dcs, name, level="QUORUM"):
    """Four clients at each node use keys that were written a moment ago."""
    def commands(client):
        return [(name, f"k{chances[client].randrange(KEYS)}", *["v"] * (name == "SET"))]

    with simulated(dcs, replication=3, sharing=True,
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
    frames = frames_a_command(dcs, name)
    assert frames <= ratio_max * UNSETTLED_FRAMES[dcs][name]
    assert frames_a_command(dcs, name, "SERIAL") <= 1.6 * frames


def longest_waits_ms(rank):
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
    with simulated("aaa", sharing=True) as cluster:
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
    assert max(longest_waits_ms(rank).values()) < UNSETTLED_PAUSES_MS[rank] + 100
