"""Transactions across slots pass the checkers in each layout, and random runs are able to find a flaw."""

from dataclasses import replace

import pytest

from cluster.commits.fence import Fence
from resp_kv.routing.across.pins import Pins
from resp_kv.routing.across.scheduler import Scheduler
from resp_kv.routing.across.transaction import Group
from tests.sim.across.scenario import LAYOUTS, across, across_three
from tests.sim.history import OK
from tests.sim.run import digest_of, run_many
from tests.sim.search import calls, marks, passed, shows


@pytest.mark.parametrize("layout", [pytest.param(layout, marks=[pytest.mark.slow] * (layout != "dead"))
                                    for layout in dict.fromkeys(LAYOUTS)])
def test_a_history_is_strictly_serializable(search, layout):
    search.reach(lambda seed: across(seed, layout, "transfers"), shows(lambda world: sum(
        one.is_across and one.result == OK for one in world.operations if one.writes) >= 5))


@pytest.mark.slow
@pytest.mark.parametrize("is_stormy", [False, True])
def test_so_is_one_with_transactions_that_are_read_under_leases(search, is_stormy):
    search.reach(lambda seed: options if (options := across_three(seed)).is_stormy == is_stormy else None,
                 marks("a transaction across slots is read under leases"))


@pytest.mark.slow
@pytest.mark.parametrize("layout", ["calm", "distant"])
def test_large_transactions_end_beside_steady_writes(search, layout):
    search.reach(lambda seed: None if (options := across(seed, layout, crowd=100)).is_stormy else options,
                 calls(Pins, "add", lambda *_: True))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [22526, 24485])
def test_watches_and_deadlines_outlast_long_waits(seed):
    passed(across(seed, crowd=0))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [41150, 45088], ids=["SET", "expiry"])
def test_nothing_overtakes_a_transaction_that_has_read_its_key(seed):
    passed(across_three(seed))


@pytest.mark.slow
def test_nor_does_a_set_that_the_lease_holder_has_stored_beside_another_leader(search):
    search.reach(across_three, marks("the acknowledgement of a write waits for its tie"), first=43074)


@pytest.mark.slow
def test_a_set_that_has_failed_removes_no_field_of_a_hash():
    passed(across_three(43957))


@pytest.mark.slow
def test_a_set_that_full_disks_have_refused_ends_no_watch():
    passed(across(21652))


@pytest.mark.slow
def test_no_set_passes_the_fence_beside_a_lost_disk_and_a_silent_leader(search):
    def finds_no_voters(fence, plan, election):
        return election.abstaining() and is_waived(fence, plan, election)

    is_waived = Fence.is_waived
    search.reach(lambda seed: across(seed, "wipe"), calls(Fence, "is_waived", finds_no_voters), first=41098)


@pytest.mark.slow
def test_no_read_shows_a_set_that_full_disks_have_refused(search):
    search.reach(lambda seed: replace(across(seed, "full"), markers=True),
                 marks("full disks refuse a read of an unsettled version"), first=500000222)


@pytest.mark.slow
def test_a_step_that_reaches_a_former_replica_is_sent_again():
    assert not passed(across(990236)).failed


@pytest.mark.slow
def test_so_is_one_within_a_slot():
    world = passed(replace(across(0), has_one_slot=True))
    assert world.operations and not world.leaders.outcomes


@pytest.mark.slow
def test_a_distant_reader_outlasts_its_first_deadline_while_others_commit(search):
    def options_of(seed):
        options = across(seed, "distant", crowd=0)
        return options if options.distance_ms == 150 and not options.is_stormy else None

    search.reach(options_of, shows(lambda world: any(
        one.is_across and not one.writes and one.end_us - one.start_us > 4000 * world.options.write_ms
        for one in world.operations)), first=543)


@pytest.mark.slow
def test_a_distant_transaction_keeps_waiting_behind_one_that_waits_itself():
    assert not passed(across(21356, crowd=0)).failed


@pytest.mark.slow
def test_a_distant_transaction_keeps_waiting_behind_one_long_attempt(search):
    search.reach(lambda seed: None if (options := across(seed, "distant", crowd=0)).is_stormy else options,
                 calls(Scheduler, "waits_at_a_distance", lambda *_: True), first=606)


@pytest.mark.slow
def test_a_distant_step_that_has_only_queued_is_sent_again(search):
    search.reach(lambda seed: None if (options := across(seed, "distant", crowd=0)).is_stormy else options,
                 calls(Group, "keeps_queueing", lambda *_: True), first=606)


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_many_histories_are():
    assert not list(run_many(len(LAYOUTS), 200, "across", processes=1))


@pytest.mark.long
@pytest.mark.parametrize("canary, layout, mix", [
    ("no_check", "calm", "overwrites"), ("home_is_not_checked", "calm", "overwrites"),
    ("one_read_only", "calm", "reads"), ("get_ignores_mark", "calm", "reads"),
    ("no_alias", "calm", "watches"), ("time_out_releases", "dead", "transfers")])
def test_random_runs_catch_a_canary(search, canary, layout, mix):
    search.catch_alone(lambda seed: across(seed, layout, mix), canary, "^no order explains")


@pytest.mark.slow
def test_a_seed_is_a_history():
    assert digest_of(across(2)) == digest_of(across(2))
