"""Correct histories that the simulator has once rejected, and losses that it must not cause."""

from dataclasses import replace
from functools import partial
from unittest.mock import patch

import pytest

from cluster.placement.document import DOCUMENT_FILE
from cluster.quorum.failure import Failure
from resp_kv.routing.execute.plain_writes import PlainWriteLog
from tests.sim.changes import Change
from tests.sim.checkers import Violation, check_nothing
from tests.sim.clock import EPOCH_MS
from tests.sim.costs.cluster import simulated
from tests.sim.elements.checkers import check_kept
from tests.sim.elements.endings import may_hit
from tests.sim.faults import Fault
from tests.sim.history import OK, UNKNOWN, Key, Operation
from tests.sim.observed import ObservedNode, Witness
from tests.sim.run import options_of_seed
from tests.sim.scenario import Options
from tests.sim.scripted import ScriptedWorld
from tests.sim.search import calls, passed

pytestmark = pytest.mark.slow


def new_key(mode="plain"):
    return Key("k", b"k", mode, lambda ever: [], Options(0))


def ended(key, kind, at_ms, result=OK, **fields):
    operation = Operation(0, at_ms, kind, key, "QUORUM", 2, 1000)
    operation.start_us, operation.end_us, operation.result = 1000 * at_ms, 1000 * at_ms + 500, result
    for name, value in fields.items():
        setattr(operation, name, value)
    return operation


@pytest.mark.parametrize("kind", ["DEL", "EXPIRE"])
def test_a_command_with_an_unknown_outcome_may_end_a_later_value_if_it_was_seen_to_run_late(kind):
    key = new_key()
    late, write, read = ended(key, kind, 1, UNKNOWN), ended(key, "SET", 2), ended(key, "GET", 4)
    key.writes.append(write)
    (key.writes if late.writes else key.annotations).append(late)
    write.stamped(20, 2)
    with pytest.raises(Violation, match="said to be gone"):
        check_nothing(key, read, [write])
    if kind == "DEL":
        late.stamped(30, 2)
    else:
        late.deadline_ms = 3
        key.annotate(write.dot, late, 30)
    check_nothing(key, read, [write])


def test_a_stream_that_is_made_again_may_repeat_an_id():
    key = new_key("stream")
    history = (key, ended(key, "GET", 3, reply=b""), {b"new": ended(key, "ADD", 1)},
               [ended(key, "TAKE", 2, items=[b"old"])])
    key.entry_ids = {b"old": b"1-0", b"new": b"2-0"}
    with pytest.raises(Violation, match="is lost"):
        check_kept(*history)
    key.entry_ids[b"new"] = b"1-0"
    check_kept(*history)


def test_a_deadline_that_has_passed_when_its_command_runs_deletes_later_elements():
    key = new_key("set")
    limit, add = ended(key, "LIMIT", 1, deadline_ms=2), ended(key, "ADD", 5000)
    key.ran = {limit: 1, add: 2}
    assert not may_hit(key, limit, add)
    key.ran[limit] = 3
    assert may_hit(key, limit, add)


def test_a_get_is_not_judged_by_the_forwarded_reads_of_other_clients(search):
    def sends_off_other_reads(options):
        keyless, requests_made_by = [], ObservedNode.requests_made_by

        def watched(node, call):
            requests = node.coordinator.requests
            last, made = max(requests.pending, default=0), requests_made_by(node, call)
            keyless.extend(one for number, one in requests.pending.items() if number > last and not one.key)
            return made

        with patch.object(ObservedNode, "requests_made_by", watched):
            passed(options)
        return keyless

    search.reach(partial(Options, modes=("plain",), key_count=1, clients=12, think_ms=1, first_ms=600,
                         operations=60, heal_ms=1200, burial=False), sends_off_other_reads)


def test_a_read_that_another_replica_has_answered_is_judged_without_its_own_late_disk(search):
    def has_just_ended_a_read(node):
        return any(request is not None and request.succeeded and operation.seen is None
                   for operation, request in node.reading.items())

    pauses = [Fault(at_ms, "pause", (at_ms % 3,), 15) for at_ms in range(500, 1200, 10)]
    search.reach(partial(Options, modes=("causal",), cold_disks=True, seal_chance=0.1, think_ms=5, clients=8,
                         lease_reads=False, operations=60, heal_ms=1200, burial=False, schedule=pauses),
                 calls(ObservedNode, "loaded", has_just_ended_a_read))


def test_a_set_that_enters_the_log_in_its_first_turn_is_observed(search):
    def is_unobserved(witness, write, log, request, *_):
        return request.value and witness.world.stamps_of((request.hlc, request.actor)) is None

    search.reach(lambda seed: replace(options_of_seed("", seed), markers=True),
                 calls(Witness, "enter_log", is_unobserved), first=707304430)


@pytest.mark.parametrize("is_back_from_the_log", [False, True])
def test_a_set_that_enters_the_log_at_once_expires_by_its_first_turn(search, is_back_from_the_log):
    """A log seldom refuses a write that it has accepted, so here it refuses those that were not yet sent."""
    take = PlainWriteLog.write

    def take_or_refuse(log, request, yields_above, is_in_doubt, then):
        if is_back_from_the_log and not request.exposure and not is_in_doubt:
            log.coordinator.env.call_later(5, partial(then, Failure("NOQUORUM no leader", definite=True)))
        else:
            take(log, request, yields_above, is_in_doubt, then)

    def has_another_deadline(node, operation):
        is_case = (operation in node.writing) == bool(operation.dots) == is_back_from_the_log
        return operation.life_ms and is_case and (
            node.clock.now_ms + operation.life_ms - EPOCH_MS != operation.deadline_ms)

    with patch.object(PlainWriteLog, "write", take_or_refuse):
        search.reach(lambda seed: replace(options_of_seed("", seed), markers=True),
                     calls(ObservedNode, "note_deadline", has_another_deadline), first=241415190)


def test_a_node_that_is_replaced_before_it_has_kept_a_document_stays_outside():
    def script(world):
        newcomer = world.machines[3]
        world.wait_until(lambda: not world.changes.left)
        newcomer.crash(False)
        newcomer.files.pop(DOCUMENT_FILE, None)
        make_changes(world, Change("remove", 3))
        world.wait_until(lambda: world.changes.are_over)
        newcomer.start()
        assert newcomer.running and newcomer.document is None
        world.wait_ms(2000)
        assert newcomer.document is None and 3 not in world.epochs.newest.present

    world = ScriptedWorld(script, gossip=True, changes=(Change("join", 3),)).run()
    assert not world.machines[3].in_service


def make_changes(world, *changes):
    world.changes.left += changes
    world.changes.pause()


def test_the_only_copy_of_a_serial_key_is_not_made_to_forget():
    def script(world):
        world.wait_until(lambda: len(world.keys[0].replicas) == 1 and world.moves.is_settled())
        machine, = world.keys[0].replicas
        write = world.ask("STORE", machine.number, "SERIAL")
        machine.crash(powerless=True)
        machine.start()
        world.wait_ms(1000)
        assert not machine.forgotten and world.ask("SEE", machine.number, "SERIAL").reply == write.value

    ScriptedWorld(script, modes=("serial",), one_forgets=True, changes=(Change("copies", 0, 1),)).run()


def test_a_death_waits_for_a_machine_that_has_forgotten_writes():
    def script(world):
        dying, forgetful, other, _ = world.machines
        world.ask("STORE", 0, "SERIAL")
        make_changes(world, Change("die", 0), Change("remove", 0))
        forgetful.crash(powerless=True)
        world.wait_ms(2000)
        assert forgetful.forgotten and dying.running
        forgetful.start()
        world.wait_until(lambda: not dying.running)
        assert not forgetful.is_recovering and not other.may_forget()
        world.wait_until(lambda: world.changes.are_over)
        assert not world.changes.is_giving_up
        world.ask("SEE", 1, "SERIAL")

    ScriptedWorld(script, modes=("serial",), one_forgets=True, gossip=True).run()


def test_partitions_are_seen_to_be_proved_although_a_round_outlasts_the_interval():
    with simulated("abc", 300, partitions=16, repair_interval_ms=600) as cluster:
        cluster.agreement.reach()
        assert cluster.agreement.is_proved(1)
