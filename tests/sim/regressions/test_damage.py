"""A replica with a lost block must not acknowledge a change that it takes for a late message."""

import pytest

from cluster.storage.replica import Refilling
from cluster.versions.version import Version
from tests.sim.history import UNKNOWN
from tests.sim.scripted import ScriptedWorld

pytestmark = pytest.mark.slow


def lose_old_key(world, number):
    """Write the key, raise the line above it, and let a node lose its block. It cannot fetch that yet."""
    machine, stored = world.machines[number], world.keys[0].stored
    world.ask("SET", 0, value=b"v:0:" + b"x" * 300)        # which fills a block
    world.agreement.bury()
    world.hold(lambda source, target, kind: source == number and kind == "r")
    block, = [block for block in world.rot.blocks_of(machine) if stored in block.keys]
    world.rot.flip(machine, block, "data")
    world.rot.scrub(world.rot.flips[-1])
    world.wait_until(lambda: machine.node.store.is_lost(stored))


@pytest.mark.parametrize("damaged", [0, 2], ids=["leader", "follower"])
def test_a_replica_that_has_lost_a_key_does_not_count_for_its_new_deadline(damaged):
    def script(world):
        stored, node = world.keys[0].stored, world.machines[damaged].node
        lose_old_key(world, damaged)
        world.finish(world.begin("EXPIRE", 3, "ALL", deadline_ms=600_000), UNKNOWN)
        world.ask("EXPIRE", 3, deadline_ms=700_000)
        assert node.store.is_lost(stored)
        world.release()
        world.wait_until(lambda: not node.store.losses())
        assert node.record(stored).deadline_ms == world.machines[1].node.record(stored).deadline_ms > 0
        world.ask("PERSIST", 3, "ALL")

    ScriptedWorld(script, weather="storm").run()


def test_it_stores_nothing_of_a_bundle_with_such_a_deadline():
    def script(world):
        stored, node = world.keys[0].stored, world.machines[2].node
        lose_old_key(world, 2)
        old, now_hlc = world.machines[0].node.record(stored), world.machines[2].wall_ms() << 16
        other = Version(stored[:-1] + b"x", now_hlc, old.actor, value=b"new")
        persisted = Version(stored, old.hlc, old.actor, annotation=now_hlc, value=old.value)
        assert node.record(other.key) is None
        with pytest.raises(Refilling):
            node.replica.apply_all([other, persisted])
        assert node.record(other.key) is None

    ScriptedWorld(script).run()
