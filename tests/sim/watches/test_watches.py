"""Watches of missing keys outlast the purge of tombstones, and fail with one rule broken."""


import pytest

from tests.sim.search import shows
from tests.sim.watches.world import watches
from tests.sizes import long

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed, layout", [long(0, "three"), (5, "wipe"), (2, "moves")])
def test_a_history_passes(search, seed, layout):
    search.reach(lambda seed: watches(seed, layout),
                 shows(lambda world: any(watcher.was_there for watcher in world.watchers)), seed)


@pytest.mark.parametrize("canary, seed, what", [("no-line", 1, "has missed"), ("no-renewal", 2, "has ended")])
def test_a_canary_is_caught(search, canary, seed, what):
    search.catch_alone(lambda seed: watches(seed, "calm"), canary, what, seed)
