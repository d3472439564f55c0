"""A whole database is one Redis: histories pass, and fail with one rule broken."""

from dataclasses import replace

import pytest

from tests.sim.failover.scenario import LONG
from tests.sim.faults import Fault
from tests.sim.history import OK
from tests.sim.run import digest_of, failure_of, run_many, world_of
from tests.sim.scenario import PARTITIONS
from tests.sim.transactions.leaders import Ambush
from tests.sim.whole.scenario import LAYOUTS, whole, whole_full

SEEDS = 40


def struck(kind, duration_ms, **changes):
    """The changes for a short run with strings alone, whose leader is struck once."""
    return {"ambushes": (Ambush(800, kind, 0, duration_ms, b"a"),), "heal_ms": 800 + duration_ms,
            "clients": 6, "readers": 3, "think_ms": 60, "families": "s", "flushing": 0, "handovers": 0,
            "break_ms": (2000, 3000), **changes}


@pytest.mark.parametrize("layout", dict.fromkeys(LAYOUTS))
def test_a_history_is_linearizable(layout):
    world = world_of(whole(LAYOUTS.index(layout))).run()
    assert sum(operation.result == OK for operation in world.operations) > 40


@pytest.mark.parametrize("seed", [2234, 54002176])
def test_a_command_goes_on_elsewhere_when_its_leader_has_been_cut_off(seed):
    """In the first history that node is demoted meanwhile. In the second it is reading the command's key."""
    assert failure_of(whole(seed)) is None


@pytest.mark.slow
def test_no_read_goes_around_the_log_where_a_moving_partition_has_only_a_read_quorum():
    options = whole(54003428)
    assert failure_of(replace(options, ambushes=options.ambushes[:1])) is None


@pytest.mark.parametrize("seed", [26, 27])
def test_reads_go_on_beside_writes_that_full_disks_refuse(seed):
    """In the first history they share a batch with such a write. In the second the leader steps aside."""
    assert failure_of(whole_full(seed)) is None


@pytest.mark.slow
def test_a_node_without_a_majority_does_not_read_alone_while_another_one_leads():
    """It has the read lease, and the leader has renamed a key just before that expired."""
    assert failure_of(whole(56003847)) is None


@pytest.mark.long
def test_many_histories_are():
    assert not list(run_many(len(LAYOUTS), 200, "whole", processes=1))


@pytest.mark.slow
@pytest.mark.parametrize("canary, changes", [
    ("follower-reads", struck("successors", 200)),
    ("endless-lease", struck("isolate", 800, write_share=0.3, roaming=0.6)),
    ("busy-lease", struck(LONG, 900, write_share=0.3, roaming=0.6, heal_ms=2000, layout="three",
                          places=[[0, 1, 2]] * PARTITIONS, schedule=[Fault(850, "isolate", (0,), 1150)])),
    ("vouching", struck("forgetting", 400, always=False, heal_ms=2500, layout="three")),
    ("two-batches", struck("isolate", 500)),
    ("low-stamps", struck("kill", 600, has_true_clocks=False, offset_ms=240, extreme_clocks=True)),
    *[("fallbacks-count", struck("fallback", 1200, layout="three", nodes=nodes, servers=(), hints=True,
                                 break_ms=(50, 150))) for nodes in (4, 5)],
], ids=lambda value: value if isinstance(value, str) else "")
def test_a_canary_is_caught(canary, changes):
    """The same seed passes without it."""
    for seed in range(SEEDS):
        options = replace(whole(seed, "clean"), **changes)
        if (failure := failure_of(replace(options, canary=canary))) is not None:
            assert failure.startswith("no order explains") and failure_of(options) is None
            return
    pytest.fail(f"{SEEDS} seeds did not catch it")


def test_a_seed_is_a_history():
    assert digest_of(whole(1)) == digest_of(whole(1))
