"""Whole clusters under faults, on virtual time: the real coordinator, replicas, executions and engine.

One seed of each scenario runs by default, and many with `-m long`, from SIM_FIRST=0 on; `make sim` runs any
number. A failing seed prints the command that replays it. What is demanded stands in checkers.py.
"""

import gc
import os
import subprocess
import sys
import weakref
from dataclasses import replace
from functools import partial
from itertools import islice
from pathlib import Path
from unittest.mock import patch

import pytest

from cluster.bus import roster
from tests.sim.changes import KINDS, is_made
from tests.sim.faults import Fault
from tests.sim.named import SCENARIOS
from tests.sim.run import command_of, digest_of, failure_of, options_of_seed, run_many
from tests.sim.scenario import draw_options, fast_clock
from tests.sim.world import World
from tests.sizes import long, seeds

ROOT = Path(__file__).parents[2]
PROCESSES = 1 if "PYTEST_XDIST_WORKER" in os.environ else 2      # tests run side by side already
FIRST = int(os.environ.get("SIM_FIRST", "0"))
DIGESTS: set[str] = set()
# These have tests of their own, which run several seeds.
ELSEWHERE = ("tempest", "churn", "elements", "growth", "waiting", "transactions", "scans", "whole",
             "whole-full", "tracking", "expiry", "masters", "revoked", "watches", "messages", "subscriptions",
             "markers", "across", "clocks", "failover", "register", "centres", "whole-disk", "bank-disk",
             "bystanders", "local-pushes", "cache", "across-three", "recorded")
# How many seeds the long form runs, if not three.
SWEEPS = {"": 32, "tempest": 300, "rot": 104, "whole-rot": 207, "distant": 109, "shipped": 127, "whole": 210,
          "mixed-register": 11, "mixed-whole": 12, "mixed-tempest": 4, "mixed-waiting": 5}


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("scenario, count", [
    ("", 2), ("tempest", 1), *[(name, 1) for name in SCENARIOS if name not in ELSEWHERE],
    *[long(name, SWEEPS.get(name, 3)) for name in ("", *SCENARIOS)]])
def test_nothing_is_lost_and_nothing_is_made_up(scenario, count):
    failures = list(run_many(FIRST, count, scenario, PROCESSES if count > 3 else 1))
    assert not failures, "\n\n".join(failures[:5])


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
@pytest.mark.parametrize("seed", seeds(12))
def test_a_clock_ten_seconds_ahead_poisons_nothing(seed):
    failure = failure_of(fast_clock(seed))
    assert failure is None, failure


@pytest.mark.slow
@pytest.mark.parametrize("name, seed", [
    long("", 4), ("churn", 1), long("", 2), long("", 5),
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


@pytest.mark.parametrize("name, seed", [
    ("whole", 1), ("masters", 0), ("revoked", 2), ("register", 0), ("waiting", 0),
    long("transactions", 1), long("bystanders", 5)])
def test_so_it_is_in_the_other_worlds(name, seed):
    assert digest_of(SCENARIOS[name](seed)) == digest_of(SCENARIOS[name](seed))


@pytest.mark.slow
@pytest.mark.parametrize("canary, scenario", [
    ("impatient", "away"), ("squeamish", "away"), ("amnesiac", "heir"), ("boastful", "lonely"),
    ("deaf", "bare"), ("generous", "minority"), ("credulous", "frozen"), ("placid", "untold"),
    ("rash", "dawn"), ("nostalgic", "return"), ("lenient", "skewed"), ("careless", "shipped"),
    ("oblivious", "rot"), ("hurried", "rot"), ("oblivious", "whole-rot"),
])
def test_a_canary_of_a_scenario_is_caught(search, canary, scenario):
    search.catch(SCENARIOS[scenario], canary, f"--scenario {scenario}")


@pytest.mark.slow
def test_serial_commands_without_the_log_are_caught(search):
    search.catch(in_weather(("islands",), SCENARIOS["serial"]), "offhand", "no order explains")


def test_a_causal_write_that_reads_only_its_own_replica_is_caught(search):
    search.catch(in_weather(("network", "islands"), modes=("causal",), sloppy=False),
                 patch("resp_kv.routing.causal_write.stamping_level", lambda *_: 1), "is stamped before")


@pytest.mark.slow
def test_acknowledgements_that_name_no_sharer_are_caught(search):
    search.catch(SCENARIOS["sharer"], "silent", "write is not found")


@pytest.mark.slow
@pytest.mark.parametrize("first", [2, long(8)])
def test_a_hedged_write_that_takes_effect_twice_is_caught(search, first):
    search.catch(SCENARIOS["hedged"], "repeating", "takes effect again", first)


def test_replicas_that_deny_their_gaps_are_caught(search):
    search.catch(SCENARIOS["truant"], "complacent", "write is not found")


@pytest.mark.slow
@pytest.mark.parametrize("scenario", ["lonely", "mates"])
def test_a_node_that_stands_in_for_two_is_caught(search, scenario):
    """The last one of three took writes at QUORUM, with hints for both others in its own store."""
    def choose(plan, healthy, servers, dcs):
        members = [member for member in (*plan.fallbacks, *plan.replicas) if healthy(member)]
        down = [position for position, member in enumerate(plan.replicas) if not healthy(member)]
        return {position: members[i % len(members)] for i, position in enumerate(down)}

    search.catch(SCENARIOS[scenario], patch.object(roster, "choose", choose), "only 1 servers have taken it")


@pytest.mark.slow
@pytest.mark.parametrize("runs", [1, long(2)])
def test_counters_of_two_coordinators(runs):
    """Where two of them hear no word of each other, and the third node hears both. Without the commit log,
    as with fallbacks, the replicas' own checks and the merge keep a counter right."""
    for canary in ("", "offhand"):
        for options in islice(filter(None, map(divided_counters(canary), range(1000))), runs):
            assert failure_of(options) is None


@pytest.mark.slow
@pytest.mark.parametrize("canary, what", [("sociable", "did not see each other"),
                                          ("selfish", "a counter shows")])
def test_a_canary_of_counters_is_caught(search, canary, what):
    search.catch(divided_counters(), canary, what)


def divided_counters(canary=""):
    return in_weather(("islands",), modes=("counter",), sloppy=False, annotating=0.0, canary=canary)


@pytest.mark.slow
def test_a_hash_that_replaces_what_others_add_is_caught(search):
    search.catch(partial(draw_options, modes=("bag",), annotating=0.0), "wholesale", "is not found")


def in_weather(weathers, options_of=draw_options, **changes):
    """Return a function from a seed to its options, or to None if it has another weather."""
    return lambda seed: options_of(seed, **changes) if draw_options(seed).weather in weathers else None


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
def test_a_canary_is_caught(search, canary, weathers, changes, what):
    options = search.catch(in_weather(weathers, nodes=3, heal_ms=3000, burial=False, **changes), canary, what)
    replay = command_of(replace(options, canary=canary))
    assert f"--seed {options.seed} " in replay and replay.endswith(f"--canary {canary}")
