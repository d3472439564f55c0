"""Banks and locks under faults: histories pass, and fail with a rule of the commit log broken.

tests/cluster/commits/test_rules.py scripts every rule, also those that random search seldom reaches.
"""

from dataclasses import replace
from itertools import count
from unittest.mock import patch

import pytest

from cluster.bus.wire import split_frame
from cluster.commits import chosen_entries
from cluster.commits.entries import split_entries
from cluster.node import ClusterNode
from tests.sim.history import OK
from tests.sim.run import failure_of, world_of
from tests.sim.transactions import canaries
from tests.sim.transactions.leaders import Ambush, lost_entry, uninformed_successor
from tests.sim.transactions.scenario import LAYOUTS, transactions
from tests.sizes import long

MOMENTS_MS = (800, 1700)


def staged(seed, layout, ambushes, **changes):
    """A short run in which nothing goes wrong but the ambushes."""
    options = transactions(seed, layout, may_spread=False)
    return replace(options, **{
        "schedule": [], "ambushes": ambushes, "heal_ms": 2600, "banks": options.banks[:1], "clients": 4,
        "think_ms": 40, "loss": 0, "doubles": 0, "stragglers": 0, "slow_syncs": 0, "resent": 0, "delay_ms": 1,
        "break_ms": (50, 150), "gossip": False, "always": False, "segment_items": 0, "cold_disks": False,
        "recovers_late": False, **changes})


def twice(kind):
    return [Ambush(at_ms, kind, 0, 700) for at_ms in MOMENTS_MS]


@pytest.mark.parametrize("layout", [
    "three", "moves", "wipe", "centres", *map(long, ("five", "churn", "calm"))])
def test_a_history_is_strictly_serializable(layout):
    world = world_of(transactions(LAYOUTS.index(layout) + len(LAYOUTS))).run()
    assert sum(operation.result == OK for operation in world.operations) > 20


@pytest.mark.slow
@pytest.mark.parametrize("canary, layout, ambushes, changes", [
    ("no-log", "three", twice("isolate"), {}),
    ("early-apply", "three", twice("isolate"), {}),
    ("lower-term", "three", [Ambush(800, "isolate", 0, 1400)],
     {"break_ms": (2000, 3000), "resent": 1, "write_ms": 1500}),
    ("no-lease", "three", twice("link"), {"break_ms": (10, 20), "clients": 8}),
    ("gap", "three", [one for at_ms in MOMENTS_MS for one in lost_entry(at_ms)], {}),
    ("hidden-entries", "five", [one for at_ms in MOMENTS_MS for one in uninformed_successor(at_ms)], {}),
], ids=lambda value: value if isinstance(value, str) else "")
def test_a_canary_is_caught(search, canary, layout, ambushes, changes):
    search.catch_alone(lambda seed: staged(seed, layout, ambushes, **changes), canary)


@pytest.mark.slow
def test_a_follower_that_counts_without_the_body_is_caught(search, monkeypatch):
    monkeypatch.setattr(chosen_entries, "kept_bytes_max", 0)         # each entry displaces the one before
    search.catch_alone(lambda seed: staged(seed, "five", twice("isolate"), delay_ms=10), "lost-body")


@pytest.mark.slow
def test_batches_span_partitions(monkeypatch):
    sizes = []

    def sends(canary, node, member, frame):
        if frame[8:9] == b"a":
            sizes.append(len(split_entries(split_frame(frame)[4])))

    monkeypatch.setattr(canaries.Honest, "sends", sends)
    spread = (options for seed in count() if len((options := transactions(seed, "three")).banks) == 4)
    assert failure_of(next(spread)) is None and max(sizes) > 1


@pytest.mark.slow
def test_entries_that_do_not_hold_the_line_back_are_caught(search):
    search.catch_alone(lambda seed: staged(seed, "three", [], recovers_late=True),
                       patch.object(ClusterNode, "oldest_undelivered", lambda node, partition: 0))
