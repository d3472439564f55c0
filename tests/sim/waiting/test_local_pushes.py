"""Clients that wait at QUORUM get what is pushed at LOCAL_QUORUM."""

import pytest

from tests.sim.run import world_of
from tests.sim.waiting.local_pushes import local_pushes


@pytest.mark.slow
def test_local_pushes_are_delivered():
    calls = [call for seed in (1, 2) for call in world_of(local_pushes(seed)).run().calls]
    pushed = {element for call in calls if call.is_local for element in call.given}
    assert any(pushed.intersection(call.taken) for call in calls if call.may_wait)
