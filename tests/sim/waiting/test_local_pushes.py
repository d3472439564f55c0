"""Clients that wait at QUORUM get what is pushed at LOCAL_QUORUM."""

from dataclasses import replace

import pytest

from cluster.placement.cluster_version import OLDEST
from tests.sim.distance import make_distant
from tests.sim.run import world_of
from tests.sim.waiting.local_pushes import local_pushes


@pytest.mark.slow
def test_local_pushes_are_delivered():
    calls = [call for seed in (1, 2) for call in world_of(local_pushes(seed)).run().calls]
    pushed = {element for call in calls if call.is_local for element in call.given}
    assert any(pushed.intersection(call.taken) for call in calls if call.may_wait)


@pytest.mark.slow
def test_a_backlog_of_pops_and_of_pushes_to_both_logs_is_served_in_time():
    """The two logs must not take turns, each of which waits for a commit at 300 ms."""
    options = replace(make_distant(local_pushes(712001117)), first_version=OLDEST)
    calls = world_of(options).run().calls
    assert any(call.is_local and call.end_us - call.start_us > 600_000 for call in calls)
