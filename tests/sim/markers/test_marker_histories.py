"""Expired strings shrink without a loss, and each wrong way to do it breaks an invariant."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from cluster.repair.hint_review import HintReview
from tests.sim.markers.scenario import markers
from tests.sim.search import marks, passed

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("layout", ["absent", "refilled", "clocks", "trusted"])
def test_a_history_passes(layout):
    passed(markers(5, layout))


def test_a_patch_meets_a_marker(search):
    search.reach(lambda seed: markers(seed, "repair"), marks("the base of a patch is a marker"), 6)


@pytest.mark.parametrize("canary, layout, what", [
    ("hoarding", "repair", "^shrinks"), ("deleting", "absent", "^announced"), ("hasty", "absent", "^waits"),
    ("reviving", "trusted", "^hidden"), ("restamping", "repair", "^quiet"),
    ("credulous", "clocks", "^lossless")])
def test_a_canary_is_caught(search, canary, layout, what):
    search.catch(lambda seed: markers(seed, layout), canary, what, 5)


def test_the_hint_of_a_node_that_is_no_replica_shrinks(search):
    search.catch_alone(lambda seed: replace(markers(seed, "absent"), nodes=5, hints=True),
                       patch.object(HintReview, "ask_replica", lambda *_: None), "^shrinks", 15)
