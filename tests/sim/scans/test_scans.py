"""Scans and ranks under faults: histories pass, and fail with a rule of cluster/standing broken.

The canary `restart-unseen` needs a rare history, scripted in tests/resp_kv/routing/test_replicas_behind.py.
"""

from dataclasses import replace
from functools import cache

import pytest

from tests.sim.run import failure_of, world_of
from tests.sim.scans.client import NEVER
from tests.sim.scans.scenario import scans


@cache
def honest_failure(seed, layout):
    return failure_of(scans(seed, layout))


@pytest.mark.slow
def test_scans_succeed_beside_lost_frames():
    world = world_of(scans(0, "lossy")).run()
    assert sum(listing.calls[-1].end_us != NEVER for listing in world.listings) > 15


@pytest.mark.slow
@pytest.mark.parametrize("canary, layout, first_seed", [
    ("no-inquiry", "spare", 0), ("absent-trusted", "spare", 0), ("early-answer", "unconfirmed", 4),
    ("hints-untold", "return", 1), ("no-demotion", "return", 1), ("writes-uncounted", "return", 3),
    ("drops-untold", "forgetful", 3), ("no-slowness", "stalling", 0), ("one-accuser", "sluggish", 1),
    ("no-comparison", "sluggish", 0)])
def test_a_canary_is_caught(canary, layout, first_seed):
    """The same seed passes without it."""
    for seed in range(first_seed, first_seed + 40):
        if failure_of(replace(scans(seed, layout), canary=canary)) is not None:
            assert honest_failure(seed, layout) is None
            return
    pytest.fail("40 seeds did not catch it")
