"""A FLUSHDB beside a dead node, which has to wait for the end of that node's leases."""

import pytest

from tests.sim.across.client import Call
from tests.sim.across.scripted import BYSTANDER, SENDER, ScriptedWorld

COUNTS = 40


@pytest.mark.slow
@pytest.mark.parametrize("pace", [1, 0.992])
def test_it_succeeds_and_takes_effect_once(pace):
    def script(world):
        world.machines[BYSTANDER].crash(False)
        world.wait_ms(1000)
        world.network.slow[SENDER][2] = world.network.slow[2][SENDER] = 50
        appends = world.dialogue([f"APPEND s0 v{10 + at}" for at in range(COUNTS)])
        world.loop.call_later(2, Call, world, world.machines[0], appends)
        world.send("FLUSHDB", node=SENDER)
        world.await_replies()

    world = ScriptedWorld(script)
    world.machines[SENDER].pace = pace
    lengths = [one.reply for one in world.run().operations if one.name == "APPEND"]
    assert lengths.count(len("v10")) == 1
