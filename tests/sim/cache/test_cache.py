"""Eviction loses no newer write and no key of another database, and does with one rule broken."""

import pytest

from tests.sim.cache.world import cache
from tests.sim.search import shows
from tests.sizes import long

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("layout", ["three", "moves", "churn", long("five"), long("wipe"), long("centres")])
def test_a_history_passes(search, layout):
    search.reach(lambda seed: cache(seed, layout), shows(lambda world: world.evicted > 10))


@pytest.mark.parametrize("canary, what, first", [("blind", "the cached key", 1), ("outvoted", "", 3)])
def test_a_canary_is_caught(search, canary, what, first):
    search.catch_alone(lambda seed: cache(seed, "three"), canary, what, first)
