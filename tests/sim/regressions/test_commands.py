"""Rare turns of commands on their way through a leader, each of which has once broken a promise."""

from contextlib import closing
from dataclasses import replace
from functools import partial

import pytest

from cluster.bus.wire import STRICT
from cluster.commits.election import Election
from cluster.commits.full_disks import FullDisks
from cluster.errors import DamagedStore
from cluster.quorum import outcome
from cluster.quorum.levels import QUORUM
from cluster.repair.format import FETCH
from tests.resp_kv.faulty import STEP_MS, FaultyNodes
from tests.sim.elements.growth import tiny_pages
from tests.sim.failover.scenario import failover
from tests.sim.history import NO, OK
from tests.sim.named import SCENARIOS
from tests.sim.run import options_of_seed
from tests.sim.scenario import draw_options
from tests.sim.scripted import ScriptedWorld
from tests.sim.search import calls, marks, reaching, shows
from tests.sim.whole.scenario import whole, whole_full

pytestmark = pytest.mark.slow


def test_no_stand_in_counts_at_level_serial():
    """One confirmed a write that most replicas never had: it was read, and vanished."""
    def script(world):
        world.ask("STORE", 0, "SERIAL")
        for machine in world.machines[1:3]:
            machine.crash(False)
        world.wait_ms(1500)
        roster = world.machines[0].node.coordinator.roster
        assert roster.can_meet(roster.plan_for(world.keys[0].stored), QUORUM, True, 0, 0)
        assert world.finish(world.begin("STORE", 0, "SERIAL"), NO).text.startswith("NOQUORUM")

    ScriptedWorld(script, nodes=5, sloppy=True, modes=("serial",)).run()


def test_a_command_does_not_wait_for_its_key_without_end():
    def script(world):
        world.hold(lambda source, target, kind: kind == "R")
        increments = [world.begin("INCR", 0) for _ in world.clients]
        world.wait_until(lambda: all(client.done for client in world.clients))
        assert any("earlier commands of this key still wait" in increment.text for increment in increments)

    ScriptedWorld(script, modes=("counter",), clients=8, lease_reads=False).run()


def test_a_command_that_loads_items_over_a_lossy_network_is_answered(search, monkeypatch):
    """A fetch that makes progress puts the deadline off, so these clients wait longer than others."""
    monkeypatch.setattr("tests.sim.client.PATIENCE_TIMEOUTS", 10)
    search.reach(lambda seed: replace(SCENARIOS["shipped"](seed), loss=0.1, delay_ms=15),
                 marks("progress prolongs a command"), 89000134)


def test_a_transaction_on_busy_keys_of_a_calm_cluster_does_not_time_out(search):
    search.reach(lambda seed: SCENARIOS["watches"](seed, "calm"), marks("a waiter reserves a key"), 726411711)


def test_a_leader_waits_for_followers_that_are_both_damaged_around_a_collection(tmp_path, monkeypatch):
    def refuse(question):
        raise DamagedStore("IOERR 000004.sst is damaged at byte 0")

    with tiny_pages(2), closing(FaultyNodes(tmp_path)) as nodes:
        assert nodes.ask(0, "SADD s a b c d") == 4
        nodes.split([0], [1, 2])
        assert nodes.ask(1, "SADD s e f") == 2
        nodes.wait_ms(1000)
        nodes.lose_frames(lambda frame: frame.target == 0 and frame.kind in "WTa")
        with monkeypatch.context() as patch, reaching("a leader waits for damaged followers"):
            for number in (1, 2):
                patch.setitem(nodes[number].whole.repairer.answers.steps, FETCH, refuse)
            nodes.split([0, 1, 2])
            removal = nodes.begin(0, "SREM s a e")
            nodes.wait_ms(600)
        assert not removal.is_done()
        assert nodes.finish(removal) == 2


def test_a_guess_shows_a_large_collection_that_is_only_staged(tmp_path):
    """The pop keeps the list's lock until the push is committed, so the script has to guess the list."""
    script = "redis.call('GET', KEYS[1]) return redis.call('DEL', '{t}list')"
    with tiny_pages(2), closing(FaultyNodes(tmp_path)) as nodes:
        nodes.open_accounts()
        nodes.mute_leader("{t}list")
        push = nodes.begin(0, "RPUSH {t}list a b c d")
        pop = nodes.begin(0, "BLPOP {t}list 0")
        with reaching("a guess shows a staged large collection"):
            removal = nodes.begin(0, ("EVAL", script, 1, "{t}a"))
        assert not removal.is_done()
        nodes.lose_frames()
        nodes.deliver_late(nodes.lost)
        assert [nodes.finish(one) for one in (push, pop, removal)] == [4, [b"{t}list", b"a"], 1]
        assert nodes.ask(1, "EXISTS {t}list") == 0


@pytest.mark.parametrize("branch, first", [("a declined command is routed anew", 2234),
                                           ("a leader loses its majority while it reads", 54002176)])
def test_a_command_goes_on_elsewhere_when_its_leader_has_been_cut_off(search, branch, first):
    search.reach(whole, marks(branch), first)


def test_followers_wait_for_a_busy_leader_instead_of_relaying_to_each_other(search):
    def names_a_busy_leader(election, plan, voter, holder, left_ms):
        return holder != voter and holder in plan.replicas and (
            election.roster.is_busy_with(holder, plan.partition))

    search.reach(partial(failover, layout="busy"), calls(Election, "meet_lease", names_a_busy_leader), 1097)


def test_reads_go_on_beside_a_write_that_full_followers_refuse(search):
    search.reach(whole_full, calls(
        outcome, "not_logged", lambda roster, request, level: "MISCONF" in (request.text or "")), 26)


def test_commands_do_not_return_to_a_full_leader_that_has_stepped_aside(search):
    def was_their_target(disks, member, is_full):
        return is_full and member not in disks.until_ms and any(
            leader.election.target == member and leader.election.has_target()
            for leader in disks.leaders.values())

    search.reach(whole_full, calls(FullDisks, "receive", was_their_target), 27)


def test_no_read_goes_around_the_log_where_a_moving_partition_has_only_a_read_quorum(search):
    def can_only_read(election, waiter):
        return not election.logs.has_majority(election.plan, QUORUM) and (
            election.roster.can_meet(election.plan, QUORUM, False, 0, STRICT))

    search.reach(partial(whole, layout="moves"), calls(Election, "wait", can_only_read), 54003428)


def test_a_node_without_a_majority_does_not_read_alone_while_another_one_may_lead(tmp_path):
    """It has the read lease, and a leader may have changed a key just before that expires."""
    with closing(FaultyNodes(tmp_path)) as nodes:
        nodes.use_whole_database()
        for _ in range(30):
            assert nodes.ask(0, *["GET spread"] * 20, "SELECT 1", "SET k v", "GET k") == b"v"
            nodes.wait_ms(STEP_MS)
        for leader in nodes[0].whole.logs.full_disks.leaders.values():
            leader.resign()
        nodes.split([0], [1, 2])
        assert nodes.ask(0, "GET spread") is None          # the lease still answers in a spread database
        assert str(nodes.ask(0, "SELECT 1", "GET k")).startswith("NOQUORUM")


@pytest.mark.parametrize("first", [153, *[pytest.param(seed, marks=pytest.mark.long) for seed in (272, 333)]])
def test_a_hash_with_a_counter_keeps_its_fields_when_it_becomes_large(search, first):
    """A read at ONE has once hidden fields from the reads of a quorum that followed it."""
    def is_read_at_one_when_large(world):
        return any(read.level == "ONE" and read.result == OK and read.start_us > key.grown_us[0]
                   for key in world.keys if key.grown_us for read in key.reads)

    search.reach(partial(draw_options, modes=("bag",), annotating=0.0, segment_items=16, operations=30),
                 shows(is_read_at_one_when_large), first)


def test_a_pipeline_that_goes_again_one_by_one_does_not_time_out_once_for_each_command(search):
    search.reach(lambda seed: replace(options_of_seed("elements", seed), markers=True),
                 marks("the rest of a divided batch is refused"), 866001596)


def test_a_set_keeps_its_stamp_though_replicas_turn_it_down_before_the_lease_holder_is_heard(search):
    search.reach(lambda seed: replace(options_of_seed("contended", seed), markers=True),
                 marks("the holder takes a write that others have turned down"), 866003017)
