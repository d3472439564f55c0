"""Collections of every type under faults: a history passes, and fails with a rule broken."""

from functools import partial

import pytest

from tests.sim.elements.growth import growth
from tests.sim.elements.scenario import elements
from tests.sim.faults import Fault
from tests.sim.scenario import Options
from tests.sim.search import shows
from tests.sizes import long

SPLIT = {"weather": "islands", "schedule": [Fault(250, "divorce", (0, 1), 1200)]}


@pytest.mark.slow
@pytest.mark.parametrize("first", [12, 165, *map(long, (30, 109, 532, 1853))])
def test_no_element_is_lost(search, first):
    search.reach(elements, shows(has_delivered), first)


def has_delivered(world):
    return sum(one.kind in ("GET", "POP") and bool(one.reply) for one in world.operations) > 5


def short_run(mode, **changes):
    """Return a function from a seed to a short run on one key. In a SPLIT both sides write at level ONE."""
    return partial(Options, **{
        "modes": (mode,), "key_count": 1, "elements_max": 1, "clients": 4, "operations": 40, "think_ms": 40,
        "offset_ms": 0, "break_ms": (20, 60), "heal_ms": 1500, "roaming": 1.0, "burial": False,
        "log_bytes": 32 << 10, "writes_at_one": "schedule" in changes, **changes})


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
def test_a_canary_is_caught(search, canary, mode, changes, what):
    search.catch_alone(short_run(mode, **changes), canary, what)


def test_an_element_that_is_delivered_twice_is_caught(search):
    search.catch(short_run("jobs"), "peeking", "delivered twice")


@pytest.mark.slow
@pytest.mark.parametrize("first", [2, long(1), long(5)])
def test_nothing_is_lost_or_comes_back_at_a_new_level(search, first):
    search.reach(growth, shows(lambda world: world.keys[0].rewritten or world.keys[0].grown_us), first)
