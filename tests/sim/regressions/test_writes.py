"""Rare turns of plain writes, each of which has once broken a promise."""

from dataclasses import replace

import pytest

from cluster.commits.fence import Fence
from cluster.commits.votes import Role
from cluster.placement.cluster_version import OLDEST
from resp_kv.routing.execute.plain_writes import PlainWriteLog
from tests.sim.clock import stream
from tests.sim.failover.register import register
from tests.sim.faults import draw_schedule
from tests.sim.history import UNKNOWN
from tests.sim.named import SCENARIOS
from tests.sim.scenario import Options
from tests.sim.scripted import ScriptedWorld
from tests.sim.search import calls, marks, reaching

pytestmark = pytest.mark.slow


def crowded(seed):
    """A short run in which eight clients write one key, with and without contexts, among many faults."""
    options = Options(seed, nodes=3 + seed % 2, weather="storm", modes=("mixed",), key_count=1, clients=8,
                      think_ms=10, operations=90, first_ms=400, last_ms=1500, heal_ms=1500, roaming=1.0,
                      extreme_clocks=True, documents=3, break_ms=(20, 100), log_bytes=32 << 10, burial=False,
                      idle_tick_ms=(50, 200))
    options.schedule = draw_schedule(stream(seed, "crowded"), options.nodes,
                                     ("slow", "one way", "divorce", "pause", "kill"), 6, 400, 1300, 100)
    return options


@pytest.mark.parametrize("branch", [
    "a stamp becomes final as its write begins again", "a stored write begins again",
    "a write that has begun again is overtaken here"])
def test_a_set_that_was_read_is_not_written_again(search, branch):
    search.reach(crowded, marks(branch))


def test_a_hedged_set_is_not_acknowledged_as_the_older_sibling_of_an_earlier_write(search):
    search.reach(crowded, marks("a hedged write finds itself as an older sibling"))


@reaching("a write is in doubt behind an unlogged command")
def test_a_set_is_not_written_anew_over_a_command_that_leaves_no_receipt():
    def script(world):
        world.take_leases()
        world.hold(lambda source, target, kind: (target, kind) == (3, "O") or (source, kind) == (3, "R"))
        write = world.begin("SET", 3)
        world.wait_until(lambda: world.held)
        world.ask("GET", 0)
        world.ask("SET", 0)
        later = world.ask("PUT", 0, "ONE")
        world.release(lambda source, target, kind: kind == "O")
        world.finish(write, UNKNOWN)
        assert world.ask("GET", 1).shown == later.value

    ScriptedWorld(script, modes=("mixed",)).run()


def stored_and_missed(world, asked):
    """Return a SET that only node 0 has, and that a command has missed while node 1 has led."""
    world.ask("SET", 0)
    world.hold(lambda source, target, kind: (source == 0 and kind in "WV") or (source, kind) == (3, "R"))
    write = world.begin("SET", asked)
    world.wait_for_copy(write, 0)
    world.handovers.ask(1, True)
    world.wait_ms(20)
    world.ask("EXPIRE", 1, deadline_ms=1)
    world.handovers.ask(1, False)
    world.wait_ms(20)
    return write


@reaching("a hedged write was stored only in an earlier round")
def test_a_hedged_set_that_its_delegate_has_let_yield_is_not_stamped_again(monkeypatch):
    def script(world):
        write = stored_and_missed(world, 3)
        world.release(lambda source, target, kind: source == 3 and kind in "FR")
        world.wait_until(lambda: any(frame[8:9] == b"F" for *_, frame in world.held))      # it is delegated
        later = world.ask("SET", 0)
        world.release()
        world.wait_ms(1500)
        assert world.ask("GET", 2).shown == later.value and not write.stamps.restamps

    monkeypatch.setattr(PlainWriteLog, "accepts", lambda *_: False)
    ScriptedWorld(script).run()


@reaching("a stored write seems missed at its preferred node")
def test_a_stored_set_that_seems_missed_gets_no_stamp_outside_the_log():
    def script(world):
        write = stored_and_missed(world, 0)
        world.release()
        world.finish(write)
        assert all(restamp.is_logged for restamp in write.stamps.restamps)

    ScriptedWorld(script, nodes=3).run()


def upgraded_register(seed):
    return replace(register(seed), first_version=OLDEST)


def test_a_later_set_replaces_none_while_a_staged_command_has_missed_both(search):
    search.reach(upgraded_register, marks("a staged command has missed two writes"), 84001575)


def test_a_leader_that_has_completed_no_entry_waits_for_no_other_candidate(search):
    """It ranks behind the write's coordinator, which has no reason to campaign."""
    def leads_from_behind(fence, plan, election):
        me, behind = fence.roster.me, fence.roster.next_in_rank(plan, fence.roster.me)
        return election.leader.role is Role.LEADER and any(
            fence.roster.is_responsive(member) for member in plan.replicas if member not in (me, *behind))

    search.reach(SCENARIOS["mates"], calls(Fence, "rank_in", leads_from_behind), 589651091)


def test_a_write_asks_a_leader_that_has_completed_no_entry_again_as_soon_as_that_wants(search):
    """The coordinator's own replica has named the leader before, which sets a longer wait."""
    search.reach(SCENARIOS["mates"], marks("a replica shortens the wait of a write"), 281856286)


def test_a_write_waits_no_longer_than_the_lease_of_a_leader_without_an_entry(search):
    """It once waited for the read lease of a replica that had answered, and for a deputy's next turn."""
    def meets_a_rival(fence, plan, election):
        log = election.log
        return log.promised != log.accepted and fence.env.steady_ms() < log.lease_ms

    search.reach(SCENARIOS["mates"], calls(Fence, "call_election", meets_a_rival), 589651091)


@pytest.mark.parametrize("level", ["QUORUM", "ALL", "ONE"])
def test_a_superseded_set_yields_to_a_later_one_of_its_own_node(level):
    """The case of the seed 612879562."""
    def script(world):
        world.hold(lambda source, target, kind: source == 0 and kind == "W")
        write = world.begin("SET", 0)
        world.wait_until(lambda: world.held)
        assert world.ask("GET", 0).shown == write.value
        world.hold()
        later = world.ask("SET", 0, level)
        for node in 1, 2:
            world.wait_for_copy(later, node)
        world.release()
        assert world.finish(write).stamps.was_superseded and not write.stamps.restamps
        assert world.ask("GET", 1).shown == later.value

    ScriptedWorld(script).run()


def test_a_paired_write_outlasts_the_acknowledgement_that_comes_while_it_is_blocked(search):
    """It waited for a staged command here, had asked no other replica, and failed for lack of a quorum."""
    search.reach(SCENARIOS["register"], marks("a blocked write is acknowledged"), 910007)
