"""How many nodes, over days of load: no cluster is needed for that."""

import math

import pytest

from resp_kv.autoscale.decision import Past, decide
from resp_kv.autoscale.policy import parse
from resp_kv.autoscale.sight import Load, Sight

EVERY_S = 5
POLICY = parse("""
[nodes]
least = 3
most = 12
[capacity]
operations-per-second = 1000
""")


def sight(nodes, operations=0.0, cpu=0.0, disk=0.0, **fields):
    """Nodes that share these loads, counted in nodes."""
    load = Load("dc1", 1.0, cpu / nodes, operations / nodes, disk / nodes)
    return Sight(**{"loads": (load,) * nodes, "copies": 3, "asked_for": {"dc1": nodes}, **fields})


class Cluster:
    """Does what is decided; its data takes `moves_s` to arrive."""

    def __init__(self, policy=POLICY, nodes=3, moves_s=30):
        self.policy, self.nodes, self.moves_s = policy, nodes, moves_s
        self.now_s, self.moved_s, self.past = 0, 0, Past()
        self.changes = []                  # (second, nodes after)

    def live(self, seconds, load, **fields):
        """`load` in nodes, or a function of the second."""
        every_s = EVERY_S if seconds <= 3600 else EVERY_S * 5
        for _ in range(0, seconds, every_s):
            self.now_s += every_s
            used = load(self.now_s) if callable(load) else load
            seen = sight(self.nodes, used, **{"moving": 5 * (self.now_s < self.moved_s), **fields})
            (decision,), self.past = decide(self.policy, self.past, seen, self.now_s)
            assert decision.why.startswith("dc1 ")
            if decision.acts:
                self.nodes, self.moved_s = decision.wanted, self.now_s + self.moves_s
                self.changes.append((self.now_s, self.nodes))
        return decision


def day(second):
    """Quiet at 3 in the morning, busy at 3 in the afternoon: 1 to 6 nodes fully at work."""
    return 3.5 - 2.5 * math.cos((second / 3600 - 3) / 24 * 2 * math.pi)


@pytest.mark.slow
def test_a_day_is_followed_up_and_down_without_swinging():
    cluster = Cluster()
    cluster.live(27 * 3600, 1.0)
    cluster.changes.clear()
    full = []
    cluster.live(24 * 3600, lambda second: full.append(day(second) / cluster.nodes) or day(second))
    sizes = [nodes for _, nodes in cluster.changes]
    top = sizes.index(max(sizes))
    assert max(sizes) == 10 and sizes[-1] == 3
    assert sizes[:top + 1] == sorted(sizes[:top + 1]) and sizes[top:] == sorted(sizes[top:], reverse=True)
    assert max(full) < 0.65


@pytest.mark.slow
def test_peaks_of_seconds_and_pauses_of_minutes_change_nothing():
    cluster = Cluster()
    cluster.live(3600, lambda second: 2.9 if second % 60 < 50 else 1.5)
    assert cluster.changes == []
    cluster.live(600, 2.9)
    grown = cluster.nodes
    cluster.live(3600, lambda second: 2.9 if second % 900 < 60 else 0.1)
    assert cluster.nodes == grown == 5


def test_a_load_that_triples_is_answered_in_a_minute_by_at_most_half():
    cluster = Cluster(nodes=4)
    cluster.live(120, 2.0)
    decision = cluster.live(65, 6.0)
    assert cluster.changes == [(185, 6)]
    assert decision.why == (
        "dc1 grows from 4 to 6 nodes: operations took 150 % or more of the capacity for 60 s, and 60 % is "
        "the aim (10 would do; at most 50 % are added at once)")
    cluster.live(700, 6.0)
    assert [nodes for _, nodes in cluster.changes] == [6, 9, 10]
    assert cluster.changes[1][0] - cluster.changes[0][0] >= 300 + cluster.moves_s - EVERY_S


def test_it_shrinks_one_by_one_and_never_below_the_copies():
    cluster = Cluster(parse("[nodes]\nleast = 1"), nodes=6)
    cluster.live(3600 * 4, 0.1)
    assert [nodes for _, nodes in cluster.changes] == [5, 4, 3]
    assert all(later - earlier > 900 for (earlier, _), (later, _) in
               zip(cluster.changes, cluster.changes[1:]))


@pytest.mark.parametrize(("fields", "why"), [
    ({"down": ("10.0.0.2:6379",)}, "10.0.0.2:6379 is down"),
    ({"down": ("10.0.0.2:6379",), "left": ("10.0.0.2:6379",)}, "10.0.0.2:6379 was leaving, has handed over"),
    ({"down": ("10.0.0.2:6379", "10.0.0.3:6379"), "left": ("10.0.0.2:6379",)}, "10.0.0.3:6379 is down"),
    ({"moving": 4}, "4 partitions are moving"),
    ({"asked_for": {"dc1": 5}}, "5 nodes were asked for in dc1, and 3 are members yet"),
    ({"unproved": 7}, "7 copies of partitions are not compared"),
])
def test_nothing_is_done_while(fields, why):
    cluster = Cluster()
    decision = cluster.live(1000, 2.9, **fields)
    assert cluster.changes == [] and why in decision.why and "from 3 to 4 nodes" in decision.why


def test_a_disk_that_fills_up_does_not_wait_for_proofs():
    cluster = Cluster()
    decision = cluster.live(65, 0.1, disk=2.4, unproved=7)
    assert cluster.nodes == 4 and "disk took 80 % or more" in decision.why


def test_the_bounds_hold():
    cluster = Cluster()
    assert "but 12 are the most" in cluster.live(7200, 90.0).why and cluster.nodes == 12
    assert Cluster(nodes=1).live(5, 0.0).why == "dc1 grows from 1 to 3 nodes: 3 are the least"
    above = Cluster(parse("[nodes]\nmost = 5"), nodes=7)
    above.live(3600, 4.0)
    assert [nodes for _, nodes in above.changes] == [6, 5]


def test_one_data_centre_after_the_other():
    policy = parse("[nodes]\nleast = 2\n[nodes.b]\nmost = 2")
    loads = (*[Load("a", 1.0, 0.9, None, None)] * 2, *[Load("b", 1.0, 0.9, None, None)] * 2,
             *[Load("c", 2.0, 0.9, None, None)] * 2)
    past = Past()
    for second in range(0, 65, EVERY_S):
        decisions, past = decide(policy, past, Sight(loads, {"a": 2, "b": 2, "c": 2}, {}), second)
    assert [decision.wanted for decision in decisions] == [3, 2, 2]
    assert "but 2 are the most" in decisions[1].why and "another data centre" in decisions[2].why


def test_who_could_not_look_for_long_begins_anew():
    cluster = Cluster()
    cluster.live(50, 2.9)
    cluster.now_s += 3600
    cluster.live(55, 2.9)
    assert cluster.changes == []
    cluster.live(10, 2.9)
    assert cluster.nodes == 4
