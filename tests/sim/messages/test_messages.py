"""The messages of scripts and transactions outlast their leaders, and do not with one rule broken."""


import pytest

from tests.sim.messages.world import messages
from tests.sim.search import shows
from tests.sizes import seeds

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", seeds(4))
def test_a_history_passes(search, seed):
    """A subscriber ends with its node, so some histories have few messages."""
    search.reach(messages, shows(lambda world: sum(len(one.replies) for one in world.subscribers) > 100),
                 seed)


@pytest.mark.parametrize("canary, what", [("no-copies", "instead of"), ("no-names", "twice")])
def test_a_canary_is_caught(search, canary, what):
    search.catch_alone(lambda seed: messages(seed, "clean"), canary, what)
