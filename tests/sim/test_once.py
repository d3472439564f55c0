"""`check_once` finds a SET that gets a new stamp after a read has shown it, and the product gives none."""

import pytest

from tests.sim.checkers import Violation
from tests.sim.history import OK, Key, Operation
from tests.sim.once import JUDGED, check_once
from tests.sim.run import run_many
from tests.sim.scenario import Options
from tests.sim.scripted import ScriptedWorld
from tests.sim.stamps import Restamp

FIRST, SECOND = (10, 2), (30, 4)


def superseded_without_a_lease(world, reader):
    """The later SET is another node's, so it looks like an earlier one from a clock that is ahead."""
    world.hold(lambda source, target, kind: source == 0 and kind == "W")
    write = world.begin("SET", 0)
    world.wait_until(lambda: world.held)
    read = world.begin("GET", reader)
    world.wait_ms(20)
    world.hold()
    later = world.ask("SET", 3)
    world.release()
    assert world.finish(write).stamps.restamps
    assert world.finish(read).shown in (write.value, later.value)


@pytest.mark.slow
@pytest.mark.parametrize("reader", [0, 3])
def test_a_set_that_only_its_coordinator_has_is_not_shown_before_its_last_stamp(reader):
    ScriptedWorld(lambda world: superseded_without_a_lease(world, reader)).run()


@pytest.mark.slow
def test_a_sweep_prints_the_counts(capsys):
    assert not list(run_many(1, 1, "hedged", 1))
    assert f" {JUDGED}" in capsys.readouterr().out


def history(*restamps, level="QUORUM", **options):
    """Return a Key with a SET that ends at 400 us, and a read that has shown it at 200 us."""
    key = Key("k", b"k", "plain", None, Options(0, **options))
    write = Operation(0, 0, "SET", key, level, 2, 1000)
    read = Operation(1, 1, "GET", key, "QUORUM", 2, 1000)
    write.stamped(*FIRST)
    write.stamps.restamps += restamps
    write.result, write.end_us = OK, 400
    read.result, read.end_us, read.siblings = OK, 200, [(FIRST, write)]
    key.writes, key.reads = [write], [read]
    return key


@pytest.mark.parametrize("restamp", [Restamp(SECOND, 100), Restamp(SECOND, 300, is_logged=True)],
                         ids=["before the read", "by a run that was not committed"])
def test_a_stamp_that_brings_nothing_back_passes(restamp):
    assert check_once(history(restamp)) == {JUDGED: 1}


@pytest.mark.parametrize("key", [
    history(Restamp(SECOND, 300)), history(Restamp(SECOND, 300, is_logged=True, is_stored=True)),
    history(Restamp(SECOND, 300), doubles=0.1)])
def test_a_stamp_after_the_read_is_found(key):
    with pytest.raises(Violation, match="takes effect again"):
        check_once(key)


@pytest.mark.parametrize("changes, reason", [
    ({"sloppy": True, "nodes": 4}, "with fallbacks"), ({"level": "ONE"}, "at other levels"),
    ({"lease_reads": False}, "without read leases")])
def test_a_set_outside_the_conditions_of_the_manual_is_counted_as_skipped(changes, reason):
    assert check_once(history(Restamp(SECOND, 300), **changes)) == {f"skipped {reason}": 1}


@pytest.mark.slow
def test_a_set_at_all_keeps_its_stamp_under_a_later_set_at_one_that_the_holder_coordinates():
    def script(world):
        world.take_leases()
        world.hold(lambda source, target, kind: target == 2 and kind == "W")
        write = world.begin("SET", 0, "ALL")
        world.wait_until(lambda: world.held)
        assert world.ask("GET", 0, "ONE").shown == write.value
        world.hold()
        world.wait_for_copy(world.ask("SET", 3, "ONE"), 2)
        world.release()
        assert not world.finish(write).stamps.restamps

    ScriptedWorld(script).run()


def becomes_coordinator_with_a_shared_lease(world):
    for _ in range(20):
        world.ask("GET", 1)
        world.wait_ms(10)
    world.handovers.ask(1, True)
    world.wait_ms(150)
    return 1


def refills_another_partition(world):
    """The case of the seed 113567879, in which it is a lost range."""
    node = world.machines[0].node
    partition = node.coordinator.roster.plan_for(world.keys[0].stored).partition
    node.replica.set_refilling(partition ^ 1, True)
    world.loop.call_later(100, node.replica.set_refilling, partition ^ 1, False)
    return 0


@pytest.mark.slow
@pytest.mark.parametrize("prepare", [becomes_coordinator_with_a_shared_lease, refills_another_partition])
def test_a_set_that_its_coordinator_shows_by_a_lease_keeps_its_stamp(prepare):
    def script(world):
        world.take_leases()
        holder = prepare(world)
        world.hold(lambda source, target, kind: source == holder and kind == "W")
        write = world.begin("SET", holder)
        world.wait_until(lambda: world.held)
        assert world.ask("GET", holder).shown == write.value
        world.hold()
        world.ask("SET", 3)
        world.release()
        assert not world.finish(write).stamps.restamps

    ScriptedWorld(script, sharing=True).run()
