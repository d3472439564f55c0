"""Sentinel heartbeats, returns, claims and write pressure outlast faults, and do not with one rule broken."""


import pytest

from tests.sim.masters.world import ENDINGS, masters
from tests.sim.run import failure_of

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", range(len(ENDINGS)))
def test_a_history_passes(seed):
    assert failure_of(masters(seed)) is None


@pytest.mark.parametrize("canary, what", [
    ("loyal", "no new master"), ("silent", "does not know of a return"), ("lasting", "stays slow"),
    ("endless", "do not return"), ("unranked", "does not keep the lead")])
def test_a_canary_is_caught(search, canary, what):
    search.catch(masters, canary, what, 0)
