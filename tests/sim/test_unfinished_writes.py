"""At cluster version 4, a read of a majority waits for the end of a write that only a minority has.

In `run`, node 2 is far from the two other replicas. Node 3 is near it, and has no copy.
"""

from functools import partial

import pytest

from cluster.placement.cluster_version import OLDEST
from cluster.timing import timers
from tests.sim.checkers import Violation
from tests.sim.history import OPEN, UNKNOWN
from tests.sim.scenario import PARTITIONS
from tests.sim.scripted import ScriptedWorld
from tests.sim.search import reaching

ROUND_TRIP_MS = 100
WAITS = "a read waits for the end of a write"
older_world = partial(ScriptedWorld, first_version=OLDEST)


def run(script, **changes):
    older_world(script, dcs=tuple("aabb"), distance_ms=ROUND_TRIP_MS / 2, **changes).run()


def turned_down(world, writer=2):
    read = world.begin("GET", 1, "ALL")
    world.wait_ms(10)
    far = world.begin("SET", writer)
    world.wait_ms(10)
    world.ask("SET", 0)
    assert world.finish(read).shown == far.value
    assert world.finish(far).stamps.restamps


def stuck_write(world, writer):
    world.hold(lambda source, target, kind: source == 2 and kind in "Wo")
    write = world.begin("SET", writer)
    world.wait_until(lambda: world.held)
    return write


@pytest.mark.parametrize("writer", [2, 3])
def test_a_set_that_is_turned_down_is_shown_only_after_its_last_stamp(writer):
    with reaching(WAITS):
        run(lambda world: turned_down(world, writer))


def test_without_the_wait_it_takes_effect_again(monkeypatch):
    monkeypatch.setattr(timers, "UNFINISHED_WRITE", timers.Timer(0, 0))
    with pytest.raises(Violation, match="takes effect again"):
        run(turned_down)


def test_all_reads_end_with_the_write_and_a_local_one_does_not_wait():
    def script(world):
        write = stuck_write(world, 2)
        reads = [world.begin("GET", node) for node in (2, 3)]
        assert world.ask("GET", 2, "ONE").shown == write.value
        world.wait_ms(2 * ROUND_TRIP_MS)
        assert [read.result for read in reads] == [OPEN, OPEN]
        world.release()
        world.finish(write)
        world.wait_ms(10)
        assert [read.shown for read in reads] == [write.value] * 2

    run(script)


def test_a_set_that_arrives_during_the_read_costs_no_second_round_trip():
    def script(world):
        read = world.begin("GET", 2)
        world.wait_ms(10)
        write = world.begin("SET", 0)
        world.wait_ms(ROUND_TRIP_MS)
        assert read.shown == write.value

    run(script)


def test_a_read_goes_on_without_the_answer_of_the_writer():
    def script(world):
        write = stuck_write(world, 2)
        world.hold(lambda source, target, kind: source == 2 and kind in "WoY")
        assert world.ask("GET", 3, timeout_ms=2000).shown == write.value

    with reaching(WAITS):
        run(script, write_ms=2000)


def test_a_short_time_out_names_the_write():
    def script(world):
        stuck_write(world, 2)
        read = world.finish(world.begin("GET", 2, timeout_ms=2 * ROUND_TRIP_MS), UNKNOWN)
        assert "a write of the key did not end" in str(read)

    run(script)


def test_a_read_that_fallbacks_have_answered_does_not_begin_to_wait_at_its_time_out():
    def script(world):
        for machine in world.machines[:2]:
            machine.crash(False)
        world.wait_ms(1000)
        world.hold(lambda source, target, kind: (source, target, kind) in ((2, 3, "V"), (2, 4, "K")))
        write = world.ask("SET", 2)
        assert world.ask("GET", 3).shown == write.value
        for machine in world.machines[:2]:
            machine.start()

    older_world(script, nodes=5, dcs=tuple("aabaa"), distance_ms=ROUND_TRIP_MS / 2, sloppy=True).run()


def test_within_one_centre_a_read_does_not_wait_for_a_silent_replica_whose_write_has_left_it():
    def script(world):
        world.hold(lambda source, target, kind: source == 0 and kind == "W")
        write = world.begin("SET", 0)
        world.wait_until(lambda: len(world.held) == 2)
        del world.held[1]
        world.release()
        world.hold(lambda source, target, kind: 0 in (source, target))
        world.wait_ms(10)
        read = world.begin("GET", 1)
        world.wait_ms(timers.UNFINISHED_WRITE.near_ms // 2)
        assert read.shown == write.value

    older_world(script).run()


def test_a_set_keeps_its_stamp_once_the_lease_holder_of_another_centre_has_taken_it():
    def script(world):
        world.take_leases()
        world.hold(lambda source, target, kind: source == 3 and target != 0 and kind == "W")
        write = world.begin("SET", 3)
        world.wait_for_copy(write, 0)
        assert world.ask("GET", 0).shown == write.value
        later = world.ask("SET", 0)
        world.release()
        assert not world.finish(write).stamps.restamps
        assert world.ask("GET", 1).shown == later.value

    older_world(script, dcs=tuple("abcd"), distance_ms=5, replicas=4,
                places=[[0, 1, 2, 3]] * PARTITIONS).run()
