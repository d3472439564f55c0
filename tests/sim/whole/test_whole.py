"""A whole database is one Redis: histories pass, and fail with one rule broken."""

from dataclasses import replace

import pytest

from tests.sim.distance import make_distant
from tests.sim.failover.scenario import LONG
from tests.sim.faults import Fault
from tests.sim.history import OK
from tests.sim.run import world_of
from tests.sim.scenario import PARTITIONS
from tests.sim.transactions.leaders import Ambush
from tests.sim.whole.scenario import LAYOUTS, whole
from tests.sim.whole.workload import VERSIONED


def struck(kind, duration_ms, **changes):
    """The changes for a short run with strings alone, whose leader is struck once."""
    return {"ambushes": (Ambush(800, kind, 0, duration_ms, b"a"),), "heal_ms": 800 + duration_ms,
            "clients": 6, "readers": 3, "think_ms": 60, "families": "s", "flushing": 0, "handovers": 0,
            "break_ms": (2000, 3000), **changes}


@pytest.mark.parametrize("layout", dict.fromkeys(LAYOUTS))
def test_a_history_is_linearizable(layout):
    world = world_of(whole(LAYOUTS.index(layout))).run()
    assert sum(operation.result == OK for operation in world.operations) > 40


@pytest.mark.slow
@pytest.mark.parametrize("layout", ["clean", "five"])
def test_so_is_one_across_data_centres(layout):
    options = make_distant(whole(LAYOUTS.index(layout)))
    assert sum(operation.result == OK for operation in world_of(options).run().operations) > 30


def test_so_is_one_with_versioned_writes():
    options = replace(whole(0), families="s" + VERSIONED)
    assert sum(operation.result == OK for operation in world_of(options).run().operations) > 40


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
def test_a_canary_is_caught(search, canary, changes):
    search.catch_alone(lambda seed: replace(whole(seed, "clean"), **changes), canary, "^no order explains")
