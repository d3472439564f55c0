"""A command whose node sleeps for longer than its receipt lasts does not run twice."""

from tests.resp_kv.rig import ReplyError
from tests.sim.aging.stores import compact
from tests.sim.clocks.client import HOUR_MS
from tests.sim.clocks.scenario import clocks
from tests.sim.clocks.world import ClockWorld


def test_a_command_that_was_under_way_is_not_sent_again():
    world = ClockWorld(clocks(1, "sleeper", nodes=5))
    try:
        world.start(world.machines)
        replicas = [world.machines[number] for number in world.replicas_of("counter", 1)]
        sleeper = next(machine for machine in world.machines if machine not in replicas)
        client, reader, replies = world.connect(sleeper.number, 1), world.connect(replicas[0].number, 1), []
        client.call("INCR", "counter")
        world.cut_off(sleeper, +1, is_mute=False)
        client.ask([("INCR", "counter")], replies.append)
        world.wait_ms(20)
        assert reader.call("GET", "counter") == b"2" and not replies

        world.jump_ms = 8 * HOUR_MS
        sleeper.pause(10_000)
        world.skip(world.machines)
        world.wait_ms(9000)
        # In a larger cluster the replicas would share no partition with it, and so purge without it.
        for node in [machine.node for machine in replicas]:
            compact(node.engine, (node.clock.now_ms, node.clock.last + 1))
        for link in world.network.links[sleeper.number]:
            if link.open:                  # the other ends have long given up
                world.network.close(link)
        world.cut_off(sleeper, -1, is_mute=False)
        sleeper.asleep_ms += 10_000
        world.wait_until(lambda: replies)
        assert reader.call("GET", "counter") == b"2" and isinstance(replies[0], ReplyError)
    finally:
        world.close()
