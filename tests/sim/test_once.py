"""At cluster version 4, `check_once` excuses two cases, and needs each of its conditions for that."""

from dataclasses import replace

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.timing import timers
from cluster.versions.state import State, from_record
from tests.sim.checkers import Violation
from tests.sim.history import OK, Key, Operation
from tests.sim.once import JUDGED, MISSED, UNANSWERED, check_once
from tests.sim.run import run_many
from tests.sim.scenario import Options
from tests.sim.scripted import ScriptedWorld
from tests.sim.stamps import Restamp, Stamps

FIRST, SECOND = (10, 2), (30, 4)
EXCUSED = Restamp(SECOND, 300, is_logged=True, is_stored=True, was_unanswered=True)


def shown_twice(world, write):
    world.finish(write)
    assert world.ask("GET", 1).shown == write.value


def around_a_command(world):
    """The case of the seeds 493662418 and tempest 726411137."""
    world.take_leases()
    world.hold(lambda source, target, kind: target == 0 and kind in "FWT")
    write = world.begin("SET", 1)
    world.wait_for_copy(write, 2)
    assert world.ask("GET", 2, "ALL").shown == write.value
    world.ask("EXPIRE", 0, deadline_ms=1)
    world.release()
    shown_twice(world, write)


def around_another_set(world):
    """The case of the seed 89007327."""
    world.take_leases()
    world.hold(lambda source, target, kind: (target == 3 and kind == "O") or (source == 3 and kind == "R"))
    write = world.begin("SET", 3)
    world.wait_until(lambda: world.held)
    assert world.ask("GET", 0).shown == write.value
    world.ask("SET", 0)
    del world.held[0]
    world.release()
    shown_twice(world, write)


def superseded_without_a_lease(world, reader=0):
    """The later SET is another node's, so it looks like an earlier one from a clock that is ahead."""
    world.hold(lambda source, target, kind: source == 0 and kind == "W")
    write = world.begin("SET", 0)
    world.wait_until(lambda: world.held)
    read = world.begin("GET", reader)
    world.wait_ms(20)
    world.hold()
    world.ask("SET", 3)
    world.release()
    assert world.finish(write).stamps.restamps
    assert world.finish(read).shown == write.value


@pytest.mark.parametrize("script, excuse", [(around_a_command, MISSED), (around_another_set, UNANSWERED)])
def test_a_counterexample_uses_the_exception(script, excuse):
    counts = ScriptedWorld(script, first_version=OLDEST).run().once_counts
    assert counts[excuse] == counts[MISSED] + counts[UNANSWERED] == 1


@pytest.mark.slow
@pytest.mark.parametrize("reader", [0, 3])
def test_a_set_that_only_its_coordinator_has_is_shown_after_its_last_stamp(reader):
    ScriptedWorld(lambda world: superseded_without_a_lease(world, reader), first_version=OLDEST).run()


@pytest.mark.slow
def test_a_read_that_does_not_wait_for_that_sees_it_take_effect_again(monkeypatch):
    monkeypatch.setattr(timers, "UNFINISHED_WRITE", timers.Timer(0, 0))
    with pytest.raises(Violation, match="had only superseded it"):
        ScriptedWorld(superseded_without_a_lease, first_version=OLDEST).run()


@pytest.mark.slow
def test_a_sweep_prints_the_counts(capsys):
    assert not list(run_many(1, 1, "hedged", 1))
    assert f" {JUDGED}, " in (printed := capsys.readouterr().out) and MISSED in printed


def history(*restamps, read_level="QUORUM", level="QUORUM", first_version=OLDEST, **options):
    """Return a Key with a SET that ends at 400 us, and a read that has shown it at 200 us."""
    key = Key("k", b"k", "plain", None, Options(0, first_version=first_version, **options))
    write = Operation(0, 0, "SET", key, level, 2, 1000)
    read = Operation(1, 1, "GET", key, read_level, 2, 1000)
    write.stamped(*FIRST)
    write.stamps.restamps += restamps
    write.result, write.end_us = OK, 400
    read.result, read.end_us, read.siblings = OK, 200, [(FIRST, write)]
    key.writes, key.reads = [write], [read]
    return key


@pytest.mark.parametrize("restamps, excuses", [
    ([EXCUSED], {UNANSWERED: 1}),
    ([replace(EXCUSED, was_unanswered=False, was_missed=True)], {MISSED: 1}),
    ([replace(EXCUSED, is_stored=False), EXCUSED], {UNANSWERED: 1}),
    ([Restamp(SECOND, 100)], {}),
], ids=["unanswered", "missed", "one of two runs is committed", "stamped before the read"])
def test_what_passes_is_counted(restamps, excuses):
    assert check_once(history(*restamps)) == {JUDGED: 1, **excuses}


@pytest.mark.parametrize("key, fault", [
    (history(EXCUSED, first_version=NEWEST), "only settled versions"),
    (history(EXCUSED, whole_database=True), "has ordered the read"),
    (history(EXCUSED, read_level="SERIAL"), "has ordered the read"),
    (history(replace(EXCUSED, is_logged=False)), "outside the log"),
    (history(Restamp((20, 2), 250), EXCUSED), "outside the log"),
    (history(replace(EXCUSED, at_us=250), EXCUSED), "in two entries"),
    (history(replace(EXCUSED, at_us=500)), "after its acknowledgement"),
    (history(replace(EXCUSED, was_unanswered=False)), "no command had missed it"),
    (history(Restamp(SECOND, 300), doubles=0.1), "outside the log"),
])
def test_each_condition_is_needed(key, fault):
    with pytest.raises(Violation, match=fault):
        check_once(key)


@pytest.mark.parametrize("changes, reason", [
    ({"sloppy": True, "nodes": 4}, "with fallbacks"), ({"level": "ONE"}, "at other levels"),
    ({"lease_reads": False}, "without read leases")])
def test_a_set_outside_the_conditions_of_the_manual_is_counted_as_skipped(changes, reason):
    assert check_once(history(Restamp(SECOND, 300), **changes)) == {f"skipped {reason}": 1}


@pytest.mark.parametrize("forwarded, answered, is_unanswered", [
    ({10}, set(), True), ({10}, {10}, False), (set(), set(), False)])
def test_only_a_forwarded_write_can_lack_its_answer(forwarded, answered, is_unanswered):
    stamps = Stamps(forwarded=forwarded, answered=answered)
    stamps.enter_log(10)
    assert stamps.run_in_log(FIRST, SECOND, 300, True, []).was_unanswered == is_unanswered


@pytest.mark.parametrize("hlc, seen, is_missed", [
    (20, State(), True), (5, State(), False), (20, from_record(*FIRST, 0, 0, False, b"v"), False)])
def test_only_a_later_command_that_was_not_shown_a_write_has_missed_it(hlc, seen, is_missed):
    assert Stamps().run_in_log(FIRST, SECOND, 300, True, [(hlc, seen)]).was_missed == is_missed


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

    ScriptedWorld(script, sharing=True, first_version=OLDEST).run()
