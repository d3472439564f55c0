"""Watches of missing keys outlast the purge of tombstones, and fail with one rule broken."""

from dataclasses import replace

import pytest

from tests.sim.run import failure_of, world_of
from tests.sim.watches.world import watches

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed, layout", [(0, "three"), (5, "wipe"), (2, "moves")])
def test_a_history_passes(seed, layout):
    assert any(watcher.was_there for watcher in world_of(watches(seed, layout)).run().watchers)


@pytest.mark.parametrize("canary, seed, what", [("no-line", 1, "has missed"), ("no-renewal", 2, "has ended")])
def test_a_canary_is_caught(canary, seed, what):
    options = watches(seed, "calm")
    assert what in failure_of(replace(options, canary=canary))
    assert failure_of(options) is None
