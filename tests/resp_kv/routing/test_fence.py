"""An acknowledged plain SET is not lost to a command that its silent leader has in flight (commits/fence.py).
Node 0 is the leader."""

import pytest

from cluster.bus.work import CONFINED, NO_WORK
from cluster.placement.keys import slot_of
from tests.resp_kv.faulty import STEP_MS, FaultyNodes

SCRIPT = "local n = redis.call('GET', KEYS[1]) + 1 redis.call('SET', KEYS[1], n) return n"
COMMANDS = {"counter": ("SET n 1", "INCR n"), "lock": ("DEL n", "SET n 5 NX"),
            "script": ("SET n 1", ("EVAL", SCRIPT, 1, "n"))}


def made_of(folder, count, replicas):
    return FaultyNodes(folder, count, range(replicas)).use_whole_database()


@pytest.fixture
def nodes(tmp_path):
    made = made_of(tmp_path, 4, 3)
    yield made
    made.close()


def warm_up(nodes, first, database=0):
    """Let node 0 lead the log, and answer reads of the key alone."""
    for _ in range(6):
        nodes.ask(0, f"SELECT {database}", first, "INCR other", *["GET n"] * 20)
        nodes.wait_ms(STEP_MS)


def cut_off_with_a_command(nodes, command, database=0):
    """The leader's clock is ahead, so that its command has a later stamp than any SET of the next moments."""
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    nodes[0].clock.now_ms += 450
    pending = nodes.begin(0, f"SELECT {database}", command)
    assert nodes[0].logs.leaders[0].queue
    return pending


def check_set_is_kept(nodes, command, database=0):
    """The leader's command may have run before the SET, or again after it."""
    values = shown(nodes, database)
    assert values == {b"1000001" if nodes.finish(command) == 1000001 else b"1000000"}


def shown(nodes, database):
    nodes.heal()
    nodes.deliver_late(nodes.lost)
    nodes.repair()
    return {nodes.ask(number, f"SELECT {database}", "KV.CONSISTENCY READ ONE", "GET n")
            for number in range(3)}


@pytest.mark.sampled
@pytest.mark.parametrize("asked, database", [(1, 0), (2, 0), (3, 0), (1, 1)])
@pytest.mark.parametrize("after_ms", [0, 400])
@pytest.mark.parametrize("name", COMMANDS)
def test_a_set_outlasts_a_command_of_a_leader_that_was_cut_off(nodes, name, after_ms, asked, database):
    first, command = COMMANDS[name]
    warm_up(nodes, first, database)
    pending = cut_off_with_a_command(nodes, command, database)
    nodes.wait_ms(after_ms)
    assert nodes.ask(asked, f"SELECT {database}", "SET n 1000000") == b"OK"
    assert nodes.ask(asked, f"SELECT {database}", "GET n") == b"1000000"
    check_set_is_kept(nodes, pending, database)


@pytest.mark.parametrize("has_it", [(), (4,), (3, 4)])
def test_the_same_with_five_replicas_of_which_some_have_logged_the_command(tmp_path, has_it):
    nodes = made_of(tmp_path, 5, 5)
    warm_up(nodes, "SET n 1")
    pending = cut_off_with_a_command(nodes, "INCR n")
    nodes.deliver_late([frame for frame in nodes.lost if frame[1] in has_it])
    assert nodes.ask(1, "SET n 1000000") == b"OK"
    check_set_is_kept(nodes, pending)
    nodes.close()


def test_a_leader_that_restarts_with_an_entry_holds_the_set_back(nodes):
    warm_up(nodes, "SET n 1")
    cut_off_with_a_command(nodes, "INCR n")
    nodes.restart(0)
    nodes.lose_frames()
    nodes.lost.clear()
    assert nodes.ask(1, "SET n 1000000") == b"OK"
    assert shown(nodes, 0) == {b"1000000"}


def test_a_leader_that_restarts_finishes_its_entry_although_a_replica_is_often_busy(nodes):
    def is_finished():
        nodes[0].coordinator.roster.hear_busy(2, NO_WORK)
        nodes[1].coordinator.roster.hear_busy(2, NO_WORK)
        nodes[2].coordinator.roster.was_busy()
        return nodes[0].logs.stats()["commit_log_entries"] == 0

    warm_up(nodes, "SET n 1")
    cut_off_with_a_command(nodes, "INCR n")
    nodes.restart(0)
    nodes.lose_frames()
    nodes.lost.clear()
    assert not is_finished()
    nodes.wait_until(is_finished)
    assert shown(nodes, 0) == {b"2"}


def test_a_set_reaches_a_working_leader_through_another_replica(nodes):
    warm_up(nodes, "SET n 1")
    nodes.split([0, 2], [1, 2])
    pending = nodes.begin(1, "SET n 100")
    while not pending.is_done():
        assert nodes.ask(0, "INCR other") > 0
        nodes.wait_ms(STEP_MS)
    assert nodes.finish(pending) == b"OK" and nodes[1].logs.elections == nodes[2].logs.elections == 0
    assert nodes.ask(0, "INCR n") == 101


def test_plain_commands_alone_need_no_election(nodes):
    assert nodes.ask(1, "SET n 1") == b"OK"
    nodes.split([0], [1, 2, 3])
    assert nodes.ask(1, "SET n 2") == b"OK"
    assert [node.logs.elections for node in nodes] == [0] * 4


def test_one_election_serves_all_later_sets(nodes):
    warm_up(nodes, "SET n 1")
    nodes.split([0], [1, 2, 3])
    assert nodes.ask(2, "SET n 2") == b"OK"
    nodes.wait_ms(1000)
    elections = sum(node.logs.elections for node in nodes)
    assert nodes.begin(2, "SET n 3").is_done() and nodes.begin(3, "SET n 4").is_done()
    assert sum(node.logs.elections for node in nodes) == elections == 2


@pytest.mark.parametrize("asked", [1, 2, 3])
def test_a_set_does_not_wait_again_for_a_leader_that_is_known_to_be_silent(nodes, asked):
    """Or each partition of a frozen node would cost a client another pause."""
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    for node in nodes.nodes[1:]:
        node.coordinator.remote.suspect(0, 0)
    nodes.wait_ms(500)
    pending = nodes.begin(asked, "SET n 2")
    nodes.wait_ms(2 * STEP_MS)
    assert pending.is_done() and nodes.finish(pending) == b"OK"


@pytest.mark.parametrize("is_sloppy", [False, True])
def test_a_set_fails_where_a_lost_disk_prevents_an_election_unless_fallbacks_are_chosen(nodes, is_sloppy):
    warm_up(nodes, "SET n 1")
    nodes.split([0], [1, 2, 3])
    nodes.restart(2, wipe=True)
    nodes.split([0], [1, 2, 3])
    nodes[1].coordinator.defaults.sloppy = nodes[1].coordinator.defaults.sloppy_spread = is_sloppy
    assert (nodes.ask(1, "SET n 2") == b"OK") == is_sloppy


def keep_busy(nodes, work, until, keys=0):
    """Node 0 answers nothing and signals. Return for how long."""
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    waited_ms = 0
    while waited_ms < 6000 and not until():
        waited_ms += STEP_MS
        for node in nodes.nodes[1:]:
            node.coordinator.roster.hear_busy(0, work, keys)
        nodes[0].coordinator.roster.was_busy()
        nodes.wait_ms(STEP_MS)
    return waited_ms


def test_a_set_of_another_slot_does_not_wait_for_a_long_command(nodes):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    pending = nodes.begin(1, "SET n 2")
    assert keep_busy(nodes, slot_of(b"other") | CONFINED, pending.is_done) <= 600
    assert nodes.finish(pending) == b"OK" and nodes[1].logs.elections == nodes[2].logs.elections == 0


@pytest.mark.parametrize("database, command, reply", [
    (0, "SET n 2", b"OK"), (1, "SET n 2", b"OK"), (0, "INCR n", 2), (0, "DEL n", 1),
    (1, "MGET n n", [b"1"] * 2)])
def test_commands_wait_for_a_busy_leader_beyond_their_time_out(nodes, database, command, reply):
    warm_up(nodes, "SET n 1", database)
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    pending = nodes.begin(1, f"SELECT {database}", command)
    keep_busy(nodes, slot_of(b"n") | CONFINED, pending.is_done)
    assert not pending.is_done() and nodes[1].logs.elections == nodes[2].logs.elections == 0
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(pending) == reply


@pytest.mark.parametrize("asked", [1, 2, 3])
@pytest.mark.parametrize("command, reply", [("DEL n", 1), ("MSET n 2 {n}b 2", b"OK")])
def test_a_plain_command_with_a_ticket_does_not_wait_for_a_node_that_is_busy_elsewhere(
        nodes, asked, command, reply):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    pending = nodes.begin(asked, command)
    assert keep_busy(nodes, NO_WORK, pending.is_done) <= 800
    assert nodes.finish(pending) == reply


def test_a_replica_without_a_majority_does_not_read_a_whole_database_under_its_read_lease(nodes):
    """Another node may lead, with an entry in flight that a read would have to wait for."""
    warm_up(nodes, "SET n 1", 1)
    nodes[0].logs.leaders[0].drain()
    nodes.split([0], [1, 2, 3])
    assert str(nodes.ask(0, "SELECT 1", "GET n")).startswith("NOQUORUM")


def test_a_leader_that_answers_other_questions_is_not_taken_to_have_heard(nodes):
    for node in nodes:
        node.coordinator.leases.holder.wanted = False
    warm_up(nodes, "SET n 1")
    nodes[0].clock.now_ms += 450
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target) and frame.kind in "aWF")
    command, pending = nodes.begin(0, "INCR n"), nodes.begin(1, "SET n 1000000")
    while not pending.is_done():
        nodes.begin(1, "KV.CONSISTENCY READ ALL", "GET other")
        nodes.wait_ms(STEP_MS)
    assert nodes.finish(pending) == b"OK"
    check_set_is_kept(nodes, command)
