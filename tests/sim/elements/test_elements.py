"""Collections of every type under faults: a history passes, and fails with a rule broken."""

import pytest

from tests.sim.elements.growth import growth
from tests.sim.elements.scenario import elements
from tests.sim.run import failure_of


@pytest.mark.parametrize("seed", [12, 30, 55, 109, 165, 532, 1853, 3214])  # 55: commands waited without end
def test_no_element_is_lost(seed):
    assert failure_of(elements(seed)) is None


@pytest.mark.parametrize("canary, caught_by, what", [
    ("peeking", 875, "delivered twice"), ("peeking", 48, "is back"), ("thorough", 30, "is lost"),
    ("counting", 30, "is lost"), ("uniform", 3214, "is lost"), ("skipping", 109, "is lost"),
    ("shallow", 165, "outlives its key"), ("sticky", 1853, "is lost")])
def test_a_canary_is_caught(canary, caught_by, what):
    """By the seed that did it when this was written, or by a later one of the same kind."""
    wanted = kind_of(elements(caught_by))
    for options in map(elements, range(caught_by, 5000)):
        options.canary = canary
        if kind_of(options) == wanted and what in (failure_of(options) or ""):
            return
    pytest.fail("no seed has caught it")


@pytest.mark.parametrize("seed", [1, 2, 5])
def test_nothing_is_lost_or_comes_back_at_a_new_level(seed):
    assert failure_of(growth(seed)) is None


def kind_of(options):
    return options.modes, options.weather, options.elements_max, options.key_count
