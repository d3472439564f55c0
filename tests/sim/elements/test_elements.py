"""Collections of every type under faults: a history passes, and fails with a rule broken."""

import pytest

from tests.sim.checkers import Violation
from tests.sim.elements.growth import growth
from tests.sim.elements.scenario import elements
from tests.sim.faults import Fault
from tests.sim.run import failure_of
from tests.sim.scenario import Options
from tests.sim.world import World


@pytest.mark.parametrize("seed", [12, 30, 55, 109, 165, 532, 1853, 5005, 5252])  # 55: endless waits
def test_no_element_is_lost(seed):
    assert failure_of(elements(seed)) is None


@pytest.mark.parametrize("canary, caught_by, what", [
    ("peeking", 875, "delivered twice"), ("peeking", 48, "is back"), ("thorough", 30, "is lost"),
    ("counting", 30, "is lost"), ("skipping", 109, "is lost"),
    ("shallow", 165, "outlives its key"), ("sticky", 1853, "is lost")])
def test_a_canary_is_caught(canary, caught_by, what):
    """By the seed that did it when this was written, or by a later one of the same kind."""
    wanted = kind_of(elements(caught_by))
    for options in map(elements, range(caught_by, 5000)):
        options.canary = canary
        if kind_of(options) == wanted and what in (failure_of(options) or ""):
            return
    pytest.fail("no seed has caught it")


def two_writers(canary, seed=1):
    """Both sides of a cut add to a stream, and their clocks show the same millisecond for long."""
    world = World(Options(
        seed, modes=("stream",), key_count=1, elements_max=1, clients=6, operations=60, think_ms=30,
        clock_step_ms=200, offset_ms=0, break_ms=(20, 60), heal_ms=1500, roaming=1.0, burial=False,
        weather="islands", schedule=[Fault(250, "divorce", (0, 1), 1200)], canary=canary))
    world.keys[0].write_levels = ("ONE",)
    world.run()


def test_two_coordinators_give_different_ids():
    two_writers("")
    with pytest.raises(Violation, match="is lost"):
        two_writers("uniform")


@pytest.mark.parametrize("seed", [1, 2, 5])
def test_nothing_is_lost_or_comes_back_at_a_new_level(seed):
    assert failure_of(growth(seed)) is None


def kind_of(options):
    return options.modes, options.weather, options.elements_max, options.key_count
