"""Schedules that random runs of the scenario `recorded` have found."""

import pytest

from resp_kv.routing.across.parts import Step
from tests.sim.across.scripted import SENDER
from tests.sim.history import NO
from tests.sim.recorded.scripted import ScriptedRecording


@pytest.mark.slow
def test_a_script_with_pins_is_refused_if_a_leader_stays_silent():
    def schedule(world):
        world.victims.add(SENDER)
        world.stop("s1", Step.HOLD, Step.HOLD_FIRST)
        request = world.send_script("APPEND s0 v4", "CARRY s1 s0 v5")
        world.send("SET s1 v6")
        world.stop("s1", Step.TRY)
        world.let_pass()
        world.await_replies()
        assert request.result == NO

    ScriptedRecording(schedule).run()
