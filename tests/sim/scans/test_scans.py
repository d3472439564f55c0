"""Scans and ranks under faults: histories pass, and fail with a rule of cluster/standing broken.

The canary `restart-unseen` needs a rare history, scripted in tests/resp_kv/routing/test_replicas_behind.py.
"""


import pytest

from tests.sim.run import world_of
from tests.sim.scans.client import NEVER
from tests.sim.scans.scenario import scans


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
def test_a_canary_is_caught(search, canary, layout, first_seed):
    search.catch_alone(lambda seed: scans(seed, layout), canary, "", first_seed)
