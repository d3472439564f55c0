"""Plain commands at QUORUM are linearizable: the cases of decision 0061, and runs with one rule broken.

In the scripts, the key's replicas are the nodes 0, 1 and 2, and node 3 has no copy.
"""

from dataclasses import replace

import pytest

from tests.sim.checkers import Violation
from tests.sim.history import OK, OPEN
from tests.sim.named import linear
from tests.sim.scenario import PARTITIONS
from tests.sim.scripted import ScriptedWorld
from tests.sim.search import passed, reaching


class OrderedWorld(ScriptedWorld):
    def finish(self, operation, result=OK):
        """The next command begins later than this one has ended."""
        super().finish(operation, result)
        self.wait_ms(1)
        return operation


def run(script, **changes):
    OrderedWorld(script, modes=("serial",), serial_levels=("QUORUM",), **changes).run()


def take_leases(world):
    for _ in range(20):
        world.ask("SWAP", 0, value=b"swapped %d" % len(world.operations))
        world.ask("SEE", 0)
        world.wait_ms(10)


def around_a_command(world):
    """The leader hears nothing of a SET that the other replicas have."""
    take_leases(world)
    world.hold(lambda source, target, kind: target == 0 and kind in "FWT")
    write = world.begin("STORE", 1)
    world.wait_for_copy(write, 2)
    world.ask("SEE", 2, "ALL")
    world.ask("SWAP", 0, value=b"swapped")
    world.release()
    world.finish(write)
    world.ask("SEE", 1)


def around_another_set(world):
    """The node of a SET hears nothing of its success."""
    take_leases(world)
    world.hold(lambda source, target, kind: (target == 3 and kind == "O") or (source == 3 and kind == "R"))
    write = world.begin("STORE", 3)
    world.wait_until(lambda: world.held)
    world.ask("SEE", 0)
    world.ask("STORE", 0)
    del world.held[0]
    world.release()
    world.finish(write)
    world.ask("SEE", 1)


def around_an_unfinished_set(world):
    """Only the holder of the read lease has a SET, and is then cut off."""
    take_leases(world)
    world.hold(lambda source, target, kind: source == 0 and kind == "W")
    world.begin("STORE", 0)
    world.wait_until(lambda: world.held)
    world.ask("SEE", 0)
    world.hold(lambda source, target, kind: 0 in (source, target))
    world.ask("SEE", 1, timeout_ms=3000)


def two_deletes(world):
    """Each has read the value at another coordinator before the other one writes."""
    world.ask("STORE", 0)
    world.wait_ms(1000)
    world.hold(lambda source, target, kind: {source, target} == {0, 1})
    world.wait_ms(1500)
    world.ask("STORE", 1)
    world.ask("STORE", 0)
    for drop in [world.begin("DROP", node, timeout_ms=3000) for node in (0, 1)]:
        world.finish(drop)


@pytest.mark.slow
@pytest.mark.parametrize("script", [around_a_command, around_another_set])
def test_a_case_is_linearizable_only_with_settled_reads(script):
    run(script)
    with pytest.raises(Violation, match="no order explains"):
        run(script, canary="premature")


@pytest.mark.slow
def test_a_set_that_only_a_cut_off_lease_holder_has_is_not_shown_and_then_lost():
    with reaching("a read waits for the end of a write"):
        run(around_an_unfinished_set)


@pytest.mark.slow
def test_two_deletes_count_one_value_once():
    run(two_deletes)


def test_a_read_waits_for_the_writer_and_needs_no_log():
    def script(world):
        world.hold(lambda source, target, kind: source == 0 and kind == "W")
        write = world.begin("STORE", 0)
        world.wait_until(lambda: world.held)
        read = world.begin("SEE", 0)
        world.wait_ms(10)
        assert read.result == OPEN
        world.release()
        assert world.finish(read).reply == write.value
        assert not any(leader.holds_lease() for machine in world.machines
                       for leader in machine.node.whole.logs.leaders.values())

    with reaching("a read waits for the end of a write"):
        run(script)


def test_a_version_whose_writer_has_died_does_not_block_its_key():
    def script(world):
        world.ask("STORE", 0, "ALL")
        world.hold(lambda source, target, kind: target == 3)
        write = world.begin("STORE", 3)
        world.wait_for_copy(write, 1)
        world.machines[3].crash(False)
        assert world.ask("SEE", 1).reply == write.value
        later = world.ask("STORE", 2)
        assert world.ask("SEE", 0).reply == later.value
        world.machines[3].start()

    with reaching("a read leaves a version to the log"):
        run(script)


@pytest.mark.slow
def test_where_no_leader_can_be_elected_plain_commands_serve_all_the_same():
    """Of five nodes, two replicas are dead. Fallbacks stand in for them."""
    def script(world):
        for machine in world.machines[:2]:
            machine.crash(False)
        world.wait_ms(1000)
        write = world.ask("SET", 3)
        assert world.ask("GET", 4).shown == world.ask("GET", 2).shown == write.value
        assert world.ask("DEL", 4).reply == b"1"
        for machine in world.machines[:2]:
            machine.start()

    ScriptedWorld(script, nodes=5, sloppy=True).run()


@pytest.mark.slow
def test_no_hint_counts_while_a_replica_may_still_object():
    """The third replica does not hear the leader, whose commands have overtaken a SET at the second one."""
    def script(world):
        take_leases(world)
        world.network.block([(0, 2), (2, 0)], 1)
        for _ in range(20):
            write = world.begin("STORE", 2)
            while write.result == OPEN:
                world.ask("SWAP", 0, value=b"swapped %d" % len(world.operations))
                world.wait_ms(5)
            world.wait_ms(100)
        assert write.result == OK

    run(script, nodes=5, sloppy=True, break_ms=(20, 60), places=[[0, 1, 2]] * PARTITIONS)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 5))
def test_a_history_passes(seed):
    passed(linear(seed))


@pytest.mark.slow
def test_a_canary_is_caught(search):
    search.catch_alone(lambda seed: replace(linear(seed), serial_levels=("QUORUM",)), "premature",
                       "no order explains")
