"""A node that wakes up cut off stamps nothing, since the length of its suspend may be wrong."""

import pytest

from cluster.members.clock_jumps import WAKE_MS
from tests.sim.clocks.client import HOUR_MS
from tests.sim.clocks.scenario import clocks
from tests.sim.clocks.world import NOTICE_MS, ClockWorld

KEYS = [f"key {number}" for number in range(8)]


@pytest.mark.parametrize("is_true", [False, True])
@pytest.mark.parametrize("nodes", [3, 5])
def test_its_writes_never_overrule_later_ones(nodes, is_true):
    world = ClockWorld(clocks(1, "false suspend", nodes=nodes))
    try:
        world.start(world.machines)
        sleeper, world.jump_ms = world.machines[0], 8 * HOUR_MS
        clients = [world.connect(sleeper.number) for _ in KEYS]
        world.cut_off(sleeper, +1)
        world.skip(world.machines if is_true else [sleeper])
        for client, key in zip(clients, KEYS, strict=True):
            client.ask([("SET", key, "early")], lambda _: None)
        world.wait_ms(2 * WAKE_MS)
        world.cut_off(sleeper, -1)
        world.wait_ms(2 * NOTICE_MS)
        world.write_everywhere("after")
        for key in KEYS:
            world.connect(1).call("SET", key, "late")

        world.jump_ms = 9 * HOUR_MS
        world.skip(world.machines)
        world.wait_ms(NOTICE_MS)
        assert {client.call("GET", key) for client, key in zip(clients, KEYS, strict=True)} == {b"late"}
    finally:
        world.close()
