"""Whole clusters under faults, on virtual time: the real coordinator, replicas, executions and engine.

A few seeds of each scenario run by default, and many with `-m long`, from SIM_FIRST=0 on; `make sim` runs any
number. A failing seed prints the command that replays it. What is demanded stands in checkers.py.
"""

import gc
import os
import subprocess
import sys
import weakref
from functools import partial
from itertools import islice
from pathlib import Path

import pytest

from cluster.bus import roster
from tests.sim.changes import KINDS, is_made
from tests.sim.faults import Fault
from tests.sim.named import SCENARIOS
from tests.sim.run import digest_of, failure_of, failure_of_seed, options_of_seed, run_many
from tests.sim.scenario import draw_options, fast_clock
from tests.sim.world import World

ROOT = Path(__file__).parents[2]
PROCESSES = 1 if "PYTEST_XDIST_WORKER" in os.environ else 2      # tests run side by side already
FIRST = int(os.environ.get("SIM_FIRST", "0"))
DIGESTS: set[str] = set()
slow = partial(pytest.param, marks=pytest.mark.slow)
long = partial(pytest.param, marks=pytest.mark.long)
# These have tests of their own, which run several seeds.
ELSEWHERE = ("tempest", "churn", "elements", "growth", "waiting", "transactions", "scans", "whole",
             "whole-full", "masters", "revoked", "watches", "messages")
# Few seeds catch these canaries, so their search begins at one that is known to.
CATCHING = {"hurried": 5, "lenient": 21, "offhand": 233, "hasty": 9}
# Each failed before its repair: cold hints, hints of deletes that were purged, late siblings.
REGRESSIONS = [("lonely", 1), long("lonely", 4), ("heir", 1), long("heir", 4),
               ("keeper", 3), long("keeper", 10)]


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("scenario, first, count", [
    ("", 0, 4), slow("", 4, 4), slow("", 8, 4), ("tempest", 0, 8), slow("tempest", 8, 8),
    slow("rot", 1, 3), slow("whole-rot", 1, 6), long("rot", 4, 100), long("whole-rot", 7, 200),
    slow("shipped", 1, 6), long("shipped", 7, 120), long("", 12, 20), long("tempest", 16, 284)])
def test_nothing_is_lost_and_nothing_is_made_up(scenario, first, count):
    failures = list(run_many(FIRST + first, count, scenario, PROCESSES))
    assert not failures, "\n\n".join(failures[:5])


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name, first, count", [
    *[(name, 0, 1) for name in SCENARIOS if name not in ELSEWHERE],
    *[long(name, 0, 3) if name in ELSEWHERE else long(name, 1, 2)
      for name in SCENARIOS if name != "tempest"]])
def test_a_named_scenario(name, first, count):
    failures = list(run_many(FIRST + first, count, name, 1))
    assert not failures, "\n\n".join(failures[:5])


@pytest.mark.slow
@pytest.mark.parametrize("name, seed", REGRESSIONS)
def test_what_was_found_once(name, seed):
    options = SCENARIOS[name](seed)
    options.annotating = 0.0              # the histories that failed had no EXPIRE
    failure = failure_of(options)
    assert failure is None, failure


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_a_tempest_makes_each_kind_of_change(kind):
    options, change = next((options, change) for options in map(SCENARIOS["tempest"], range(300, 600))
                           for change in options.changes if change.kind == kind)
    world = World(options).run()
    assert is_made(change, world.epochs.newest)
    assert tuple(machine.number for machine in world.in_service) == world.epochs.newest.present


def test_a_node_that_crashes_with_requests_under_way_is_freed():
    world = World(SCENARIOS["sharer"](0))
    for machine in world.machines:
        machine.start()
    world.loop.run(3000, lambda: machine.node.coordinator.requests.under_way > 1)
    assert machine.node.coordinator.requests.under_way > 1
    whole = weakref.ref(machine.node.whole)
    world.close()
    gc.collect()
    assert whole() is None


@pytest.mark.slow
def test_no_stand_in_counts_at_level_serial():
    """One confirmed a write that most replicas never had: it was read, and vanished."""
    assert failure_of(SCENARIOS["tempest"](4751)) is None


@pytest.mark.slow
def test_a_node_that_is_replaced_before_it_has_kept_a_document_stays_outside():
    assert failure_of(SCENARIOS["tempest"](201042)) is None


@pytest.mark.slow
def test_a_member_that_was_declared_dead_and_still_runs_ends_its_move():
    assert failure_of(SCENARIOS["tempest"](2000430)) is None


@pytest.mark.slow
def test_a_delete_whose_connection_broke_may_explain_a_later_nil():
    assert failure_of(SCENARIOS["tempest"](21003503)) is None


@pytest.mark.slow
def test_a_get_is_not_judged_by_the_forwarded_reads_of_other_clients():
    assert failure_of(SCENARIOS["hedged"](37)) is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", [64001209, long(67001028), long(67000095)])
def test_a_set_that_was_read_is_not_written_again(seed):
    assert failure_of(draw_options(seed)) is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", [64000866, long(64000137), long(63000597)])
def test_a_series_of_faults_does_not_keep_a_client_waiting(seed):
    assert failure_of(draw_options(seed)) is None


@pytest.mark.slow
def test_a_hedged_set_is_not_acknowledged_as_the_older_sibling_of_an_earlier_write():
    assert failure_of(SCENARIOS["tempest"](3002605)) is None


@pytest.mark.slow
def test_the_only_copy_of_a_serial_key_is_not_made_to_forget():
    assert failure_of(SCENARIOS["tempest"](726410643)) is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1, 35, *map(long, range(2, 12))])
def test_a_clock_ten_seconds_ahead_poisons_nothing(seed):
    """With seed 35 an EXPIRE once took that clock's time over."""
    failure = failure_of(fast_clock(seed))
    assert failure is None, failure


@pytest.mark.slow
@pytest.mark.parametrize("name, seed", [
    ("", 4), ("churn", 1), long("", 2), long("", 5),
    *[long(name, 1) for name in ("bare", "frozen", "dawn", "return", "swept", "serial")]])
def test_a_seed_is_a_history(name, seed):
    """The same one in every process, whatever order its hashes give to sets; another seed has another."""
    words = ["--seed", str(seed), "--digest", *(["--scenario", name] if name else [])]
    other = subprocess.run([sys.executable, "-m", "tests.sim", *words], cwd=ROOT, check=True, text=True,
                           capture_output=True, env={**os.environ, "PYTHONHASHSEED": "4711"})
    digest = digest_of(options_of_seed(name, seed))
    assert other.stdout == f"{digest}\n"
    assert digest not in DIGESTS
    DIGESTS.add(digest)


@pytest.mark.slow
@pytest.mark.parametrize("canary, scenario", [
    ("impatient", "away"), ("squeamish", "away"), ("amnesiac", "heir"), ("boastful", "lonely"),
    ("deaf", "bare"), ("generous", "minority"), ("credulous", "frozen"), ("placid", "untold"),
    ("rash", "dawn"), ("nostalgic", "return"), ("lenient", "skewed"), ("careless", "shipped"),
    ("oblivious", "rot"), ("hurried", "rot"), ("oblivious", "whole-rot"),
])
def test_a_canary_of_a_scenario_is_caught(canary, scenario):
    """Every change to the cluster gives seeds other histories. About one in four catches the rarest."""
    failure = next(run_many(CATCHING.get(canary, 0), 48, scenario, 1, canary), "48 seeds did not catch it")
    assert f"--scenario {scenario} --canary {canary}" in failure


def test_a_leader_waits_for_followers_that_are_both_damaged_around_a_collection():
    assert failure_of_seed("whole-rot", "", 73000144) is None


def test_a_later_set_replaces_none_while_a_staged_command_has_missed_both():
    assert failure_of_seed("register", "", 84001575, first_version=2) is None


@pytest.mark.slow
def test_a_leader_leaves_a_receipt_for_its_own_clients_set_that_has_gone_on_in_the_log():
    assert failure_of_seed("register", "", 85001838, first_version=2) is None


@pytest.mark.slow
def test_a_stream_that_is_made_again_may_repeat_an_id():
    assert failure_of_seed("elements", "", 83002700) is None


def test_a_guess_shows_a_large_collection_that_is_only_staged():
    assert failure_of_seed("whole", "", 75000257) is None


@pytest.mark.slow
def test_a_hedged_set_that_its_delegate_has_let_yield_is_not_stamped_again():
    assert failure_of_seed("", "", 235291895) is None


@pytest.mark.slow
def test_an_expire_that_has_waited_in_a_frozen_node_may_end_a_later_value():
    assert failure_of_seed("sleeper", "", 235295496) is None


def test_a_read_that_another_replica_has_answered_is_judged_without_its_own_late_disk():
    assert failure_of_seed("rot", "", 235295821) is None


@pytest.mark.slow
def test_serial_commands_without_the_log_are_caught():
    failures = (failure_of_seed("serial", "offhand", seed)
                for seed in seeds_of(("islands",), 64, CATCHING["offhand"]))
    assert any("no order explains" in failure for failure in failures if failure)


def test_a_causal_write_that_reads_only_its_own_replica_is_caught(monkeypatch):
    monkeypatch.setattr("resp_kv.routing.causal_write.stamping_level", lambda *_: 1)
    failures = (failure_of(draw_options(seed, modes=("causal",), sloppy=False))
                for seed in seeds_of(("network", "islands"), 48, 33))
    assert any("is stamped before" in failure for failure in failures if failure)


@pytest.mark.slow
def test_acknowledgements_that_name_no_sharer_are_caught():
    assert any("write is not found" in failure for failure in run_many(0, 12, "sharer", 1, "silent"))


@pytest.mark.slow
def test_a_hedged_write_that_takes_effect_twice_is_caught():
    assert any("takes effect again" in failure for failure in run_many(0, 12, "hedged", 1, "repeating"))


def test_replicas_that_deny_their_gaps_are_caught():
    assert any("write is not found" in failure for failure in run_many(0, 16, "truant", 1, "complacent"))


@pytest.mark.slow
def test_a_node_that_stands_in_for_two_is_caught(monkeypatch):
    """The last one of three took writes at QUORUM, with hints for both others in its own store."""
    def choose(plan, healthy, servers, dcs):
        members = [member for member in (*plan.fallbacks, *plan.replicas) if healthy(member)]
        down = [position for position, member in enumerate(plan.replicas) if not healthy(member)]
        return {position: members[i % len(members)] for i, position in enumerate(down)}

    monkeypatch.setattr(roster, "choose", choose)
    for scenario in ("lonely", "mates"):
        failures = (failure_of(SCENARIOS[scenario](seed)) for seed in range(1, 8, 2))
        assert any("only 1 servers have taken it" in failure for failure in failures if failure), scenario


@pytest.mark.slow
def test_counters_of_two_coordinators():
    """Where two of them hear no word of each other, and the third node hears both. Without the commit log,
    as with fallbacks, the replicas' own checks and the merge keep a counter right."""
    for canary, what in (("", None), ("offhand", None), ("sociable", "did not see each other"),
                         ("selfish", "a counter shows")):
        failures = counter_failures(canary, 2 if what is None else 12)
        if what is None:
            assert not any(failures)
        else:
            assert any(what in failure for failure in failures if failure), canary


def counter_failures(canary, count):
    for seed in seeds_of(("islands",), count):
        options = draw_options(seed, modes=("counter",), sloppy=False, annotating=0.0)
        options.canary = canary
        yield failure_of(options)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [153, long(272), long(333)])
def test_hashes(seed):
    """Up to some hundred fields, so that they become large; each seed once found a fault."""
    assert failure_of(draw_options(seed, modes=("bag",), annotating=0.0)) is None


@pytest.mark.slow
def test_a_hash_that_replaces_what_others_add_is_caught():
    for seed in range(4):
        options = draw_options(seed, modes=("bag",), annotating=0.0)
        options.canary = "wholesale"
        if "is not found" in (failure_of(options) or ""):
            return
    pytest.fail("4 seeds did not catch it")


def seeds_of(weathers, count, first=0):
    """The first seeds with such weather."""
    seeds = range(first, 10_000)
    return list(islice((seed for seed in seeds if draw_options(seed).weather in weathers), count))


OUTAGES = [Fault(at_ms, "outage", (0, 1, 2), 50) for at_ms in (1000, 2000)]
FORGETTING = [Fault(600, "kill", (1,), 700), Fault(1200, "power", (0,), 100)]


@pytest.mark.slow
@pytest.mark.parametrize("canary, weathers, changes, what", [
    ("forgetful", ("calm", "network"), {}, "have taken it"),
    ("hasty", ("crashes",), {"always": True, "slow_syncs": 1, "schedule": OUTAGES, "think_ms": 60,
                             "key_count": 7, "sloppy": False}, "not found"),
    ("vouching", ("crashes",), {"always": False, "schedule": FORGETTING, "think_ms": 60, "key_count": 7,
                                "sloppy": False, "hints": False}, "not found"),
    ("lazy", ("network", "storm"), {}, "not found"),
    ("rewriting", ("calm", "network"), {"annotating": 0.5}, "a deadline that nobody set"),
    ("stubborn", ("calm",), {"annotating": 0.5}, "have taken it"),
    ("restless", ("islands", "storm"), {"documents": 10}, "a client was forgotten"),
], ids=lambda value: value if isinstance(value, str) else "")
def test_a_canary_is_caught(canary, weathers, changes, what):
    caught = []
    for seed in seeds_of(weathers, 24, CATCHING.get(canary, 0)):
        options = draw_options(seed, canary=canary, nodes=3, heal_ms=3000, burial=False, **changes)
        failure = failure_of(options)
        if failure is not None:
            caught.append(failure)
            assert f"--seed {seed} --canary {canary}" in failure
        if any(what in failure for failure in caught):
            return
    pytest.fail(f"24 seeds did not catch it: {caught}")
