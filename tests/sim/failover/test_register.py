"""Plain SETs and logged commands of one busy key: histories pass, and fail with one rule broken."""

from contextlib import closing
from dataclasses import replace

import pytest

from tests.sim.failover.register import LAYOUTS, register
from tests.sim.failover.scenario import LONG, failover
from tests.sim.history import OK
from tests.sim.run import world_of
from tests.sim.transactions.leaders import Ambush


def struck(ambush, **changes):
    return lambda seed: replace(register(seed, "clean"), ambushes=(ambush,), **changes)


def with_long_commands(seed):
    options = failover(seed, "sets")
    ambushes = tuple(ambush._replace(kind=LONG, duration_ms=550) for ambush in options.ambushes)
    return if_exposed(replace(options, ambushes=ambushes))


def if_exposed(options):
    """Return a run of the layout `sets` if it is likely to show a lost SET, or else None. The leader's clock
    has to be ahead, and the clients slow, since each later SET hides the loss."""
    if options.think_ms < 150 or options.clients > 4:
        return None
    with closing(world_of(options)) as world:
        leader, *followers = [machine.offset_ms for machine in world.machines[:3]]
    return options if leader > max(followers) else None


KILLED = struck(Ambush(800, "kill", 0, 300, b"a"), heal_ms=1100, think_ms=10, clients=8, set_share=0.5)
UNHEARD = struck(Ambush(800, "successors", 0, 600, b"a"), heal_ms=1400, think_ms=20, clients=8, set_share=0.5)
CUT_OFF = struck(Ambush(900, "isolate", 0, 700, b"W"), heal_ms=1600, think_ms=60, clients=4, set_share=0.15)


@pytest.mark.parametrize("layout", dict.fromkeys(LAYOUTS))
def test_a_history_passes(layout):
    world = world_of(register(LAYOUTS.index(layout))).run()
    assert sum(operation.result == OK for operation in world.operations) > 10


@pytest.mark.slow
@pytest.mark.parametrize("canary, options_of, first_seed, what", [
    ("delegated", KILLED, 7, "gets an error"),
    ("always-anew", UNHEARD, 29, "built on the same value"),
    ("seen-not-logged", CUT_OFF, 118, "an older value came back"),
    ("empty-filter", with_long_commands, 258, "a SET was lost"),
], ids=["delegated", "always-anew", "seen-not-logged", "empty-filter"])
def test_a_canary_is_caught(search, canary, options_of, first_seed, what):
    search.catch_alone(options_of, canary, what, first_seed)
