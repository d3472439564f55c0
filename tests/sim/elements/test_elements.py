"""Collections of every type under faults: a history passes, and fails with a rule broken."""

from functools import partial

import pytest

from tests.sim.checkers import Violation
from tests.sim.elements.growth import growth
from tests.sim.elements.scenario import elements
from tests.sim.faults import Fault
from tests.sim.run import failure_of
from tests.sim.scenario import Options
from tests.sim.world import World

long = partial(pytest.param, marks=pytest.mark.long)
SPLIT = {"weather": "islands", "schedule": [Fault(250, "divorce", (0, 1), 1200)]}


@pytest.mark.slow
@pytest.mark.parametrize("seed", [12, 30, 109, 165, *map(long, (55, 532, 1853, 5005, 5252))])
def test_no_element_is_lost(seed):
    assert failure_of(elements(seed)) is None


def violation_of(seed, mode, canary, **changes):
    """A short run on one key. In a SPLIT both sides write at level ONE."""
    world = World(Options(seed, **{
        "modes": (mode,), "key_count": 1, "elements_max": 1, "clients": 4, "operations": 40, "think_ms": 40,
        "offset_ms": 0, "break_ms": (20, 60), "heal_ms": 1500, "roaming": 1.0, "burial": False,
        "log_bytes": 32 << 10, "canary": canary, **changes}))
    if world.options.schedule:
        world.keys[0].write_levels = ("ONE",)
    try:
        world.run()
    except Violation as violation:
        return violation.what
    return ""


@pytest.mark.slow
@pytest.mark.parametrize("canary, mode, changes, what", [
    ("peeking", "queue", {}, "is back"),
    ("thorough", "queue", SPLIT, "is lost"),
    ("counting", "queue", SPLIT, "is lost"),
    ("skipping", "group", {**SPLIT, "clock_step_ms": 200, "delay_ms": 5, "think_ms": 5, "operations": 25},
     "is lost"),
    ("uniform", "stream", {**SPLIT, "clock_step_ms": 200}, "is lost"),
    ("shallow", "set", {"packed_items": 4, "elements_max": 4}, "outlives its key"),
    ("sticky", "set", {"packed_items": 4, "elements_max": 6, "clients": 1, "operations": 6,
                       "script": ("ADD",) * 4 + ("LIMIT", "KEEP")}, "is lost"),
], ids=lambda value: value if isinstance(value, str) else "")
def test_a_canary_is_caught(canary, mode, changes, what):
    """The same seed passes without it."""
    for seed in range(24):
        if what in violation_of(seed, mode, canary, **changes):
            assert not violation_of(seed, mode, "", **changes)
            return
    pytest.fail("24 seeds did not catch it")


def test_an_element_that_is_delivered_twice_is_caught():
    assert any("delivered twice" in violation_of(seed, "jobs", "peeking") for seed in range(8))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, long(5)])
def test_nothing_is_lost_or_comes_back_at_a_new_level(seed):
    assert failure_of(growth(seed)) is None
