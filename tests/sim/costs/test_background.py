"""More nodes cost each of them few more frames, in the background and for a command."""

import itertools
import random

import pytest

from benchmarks.nodes.kinds import background, foreground
from tests.resp_kv.rig import ReplyError
from tests.sim import clock
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
WARM_MS, COUNTED_MS = 2000, 5000


def background_of(nodes, partitions, rate, counted_ms=COUNTED_MS):
    """Return the frames that a node sends a second, by kind, while each gets `rate` commands a second."""
    def command(_):
        key = draw.randrange(100_000)
        return [draw.choice([("GET", f"s{key}"), ("SET", f"s{key}", 1), ("INCR", f"n{key}")])]

    draw = random.Random(1)
    with simulated("a" * nodes, replication=3, partitions=partitions) as cluster:
        clients = [cluster.connect(node) for node in range(nodes)]
        cluster.load(clients, command, WARM_MS, 1000 / rate)
        began_ms = cluster.loop.now_ms
        with cluster.counting() as traffic:
            replies = cluster.load(clients, command, counted_ms, 1000 / rate)
        seconds = (cluster.loop.now_ms - began_ms) / 1000
    assert not [reply for reply in replies if isinstance(reply, ReplyError)]
    frames = background(traffic.by_kind(traffic.frames))
    return {kind: round(count / nodes / seconds, 1) for kind, count in frames.most_common()}


def check_growth(few, many):
    print(f"{sum(few.values()):.0f} {few}, and then {sum(many.values()):.0f} {many}")
    assert sum(many.values()) <= 2 * sum(few.values())


def test_four_times_the_nodes_at_most_double_the_background_of_each():
    few = background_of(8, 64, 8)
    check_growth(few, background_of(32, 64, 8))
    assert few["l"] <= 7 * 1000 / 280 and few.get("c", 0) < 1


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("partitions", [256, 2048])
@pytest.mark.parametrize("rate", [8, 2], ids=["same load of a node", "same total"])
def test_a_node_among_100_sends_at_most_twice_what_one_among_25_does(partitions, rate, monkeypatch):
    """It counts for as long as the rarest routine takes, which is the inquiry among 100. So many nodes have
    as many events by then as a small cluster that hangs."""
    monkeypatch.setattr(clock, "EVENTS_MAX", 2 * clock.EVENTS_MAX)
    check_growth(background_of(25, partitions, 8, 10_000), background_of(100, partitions, rate, 40_000))


def frames_without_a_copy(nodes):
    costs = {}
    with simulated("a" * nodes, replication=3, partitions=256) as cluster:
        keys = itertools.cycle([key for key in map(str, range(80)) if 0 not in cluster.replicas_of(key)][:20])
        clients = [cluster.connect(0)]
        for name, *rest in ("SET", 1), ("GET",), ("INCR",):
            def command(_, name=name, rest=rest):
                return [(name, next(keys), *rest)]

            cluster.load(clients, command, 700, 10)
            with cluster.counting() as traffic:
                replies = cluster.load(clients, command, 1000, 10)
            frames = foreground(traffic.by_kind(traffic.frames))
            costs[name] = (frames.total() - frames["B"]) / len(replies)        # nobody listens
    return costs


def test_a_command_at_a_node_without_a_copy_costs_as_much_on_12_nodes_as_on_6():
    six, twelve = frames_without_a_copy(6), frames_without_a_copy(12)
    print(six, twelve)
    assert all(2 <= twelve[name] <= 1.2 * six[name] for name in six)
