"""Schedules that random runs of the scenario `recorded` have found."""

import pytest

from resp_kv.routing.across.parts import Step
from tests.sim.across.client import Call
from tests.sim.across.scripted import SENDER
from tests.sim.history import NO
from tests.sim.recorded.scripted import ScriptedRecording
from tests.sim.whole.operation import Form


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


@pytest.mark.slow
def test_a_transaction_whose_watched_key_has_changed_is_not_tried():
    """At a distance, the pins of its trials would keep others waiting for seconds."""
    def dialogue(workload):
        yield [watch := workload.alone(("WATCH", "s0"))]
        yield [workload.alone(("APPEND", "s0", "v4"))]
        yield [workload.request(Form.TRANSACTION, [("RENAME", "s0", "s1")], watch=watch)]

    def schedule(world):
        Call(world, world.machines[SENDER], dialogue(world.workload))
        world.await_replies()
        counts = world.machines[SENDER].node.router.across.counts
        assert (world.operations[-1].reply, counts["recordings"], counts["trials"]) == (None, 1, 0)

    ScriptedRecording(schedule).run()
