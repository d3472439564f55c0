"""Failovers, long commands and plain SETs beside the log: histories pass, and fail with one rule broken."""

from dataclasses import replace

import pytest

from tests.sim.failover.scenario import LAYOUTS, failover
from tests.sim.history import OK
from tests.sim.run import world_of
from tests.sim.transactions.leaders import Ambush
from tests.sizes import long

pytestmark = pytest.mark.slow


def struck(kind, duration_ms):
    """The changes for a short run with many commands in flight when the leader is struck."""
    return {"ambushes": (Ambush(1000, kind, 0, duration_ms, b"a"),), "heal_ms": 2000, "clients": 6,
            "think_ms": 40}


@pytest.mark.parametrize("layout", ["three", "five", *map(long, ("clean", "busy", "moves", "sets"))])
def test_a_history_passes(layout):
    world = world_of(failover(LAYOUTS.index(layout))).run()
    assert sum(operation.result == OK for operation in world.operations) > 20


@pytest.mark.parametrize("canary, layout, changes, what", [
    ("no-tickets", "clean", struck("pause", 600), ""),
    ("no-cancelling", "clean", struck("pause", 500), "twice"),
    ("no-replies", "clean", struck("deaf", 600), "gets an error"),
    ("no-fence", "sets", {}, "a SET was lost"),
    ("no-signal", "busy", {}, "was replaced"),
], ids=lambda value: value if isinstance(value, str) and value.startswith("no-") else "")
def test_a_canary_is_caught(search, canary, layout, changes, what):
    search.catch_alone(lambda seed: replace(failover(seed, layout), **changes), canary, what)
