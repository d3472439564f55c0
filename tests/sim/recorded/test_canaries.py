"""Each flaw of canaries.py fails a schedule that the server passes."""

from functools import cache

import pytest

from resp_kv.routing.across.parts import Step
from tests.sim.checkers import Violation
from tests.sim.recorded.canaries import CANARIES
from tests.sim.recorded.scripted import ScriptedRecording

HOLDS = Step.HOLD, Step.HOLD_FIRST


def set_before_hold(world):
    world.stop("s0", *HOLDS)
    world.send_script("APPEND s0 v4", "CARRY s0 s1 v5")
    world.send("SET s0 v6")


def set_between_trials_of_one_key(world):
    """The first trial shows that the pointer leads back to its own key."""
    world.stop("s0", Step.TRY)
    world.send_script("FOLLOW GET s0 | GET s1 | GET s0")
    world.let_pass()
    world.send("SET s0 v4")


def set_and_get_between_holds(world):
    """The script finds s1 before its SET, and a later GET misses what it writes to s0."""
    world.stop("s0", *HOLDS)
    world.send_script("APPEND s0 v4", "APPEND s1 v5")
    world.send("SET s1 v6", "GET s0")


def sets_between_trials(world):
    world.stop("s1", Step.TRY)
    world.send_script("GET s0", "GET s1")
    world.send("SET s0 v4", "SET s1 v5")


CASES = {
    "hold_trusts_trials": set_before_hold,
    "old_replies_are_kept": set_between_trials_of_one_key,
    "no_check": set_and_get_between_holds,
    "reader_is_not_validated": sets_between_trials,
    "home_is_not_marked": set_and_get_between_holds,
}


@cache
def pass_honestly(schedule):
    ScriptedRecording(schedule).run()


@pytest.mark.slow
@pytest.mark.parametrize("canary", [name for name in CANARIES if name])
def test_a_canary_is_caught(canary):
    pass_honestly(CASES[canary])
    with pytest.raises(Violation, match="no order explains"):
        ScriptedRecording(CASES[canary], canary).run()
