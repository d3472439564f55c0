"""A key that gets more commands than it can serve goes on serving, refuses the rest, and recovers."""

import pytest

from tests.sim.waiting.bystanders import OverloadedWorld, overload

SECOND_US = 1_000_000


@pytest.mark.parametrize("seed", [pytest.param(6, marks=pytest.mark.slow),
                                  *[pytest.param(seed, marks=pytest.mark.long) for seed in (1, 2, 5)]])
def test_an_overloaded_key_keeps_serving_and_recovers(seed):
    world = OverloadedWorld(overload(seed))
    world.run()
    pushes = [call for call in world.calls if call.given]
    failed = [push for push in pushes if not push.succeeded]
    assert len(failed) > len(pushes) / 10, "the key was not overloaded"

    served_in = {push.end_us // SECOND_US for push in pushes if push.succeeded}
    assert served_in >= set(range(1, world.options.heal_ms // 1000))

    assert all(push.reply.endswith(b"nothing was done\r\n") for push in failed)
    found = {element for call in world.calls for element in call.taken}
    assert found.isdisjoint(element for push in failed for element in push.given)

    afterwards = [call for call in world.calls if call.start_us > max(push.end_us for push in pushes)]
    assert afterwards and all(call.succeeded for call in afterwards)
