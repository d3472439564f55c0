"""The messages of scripts and transactions outlast their leaders, and do not with one rule broken."""


import pytest

from tests.sim.messages.world import messages
from tests.sim.run import world_of

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", range(4))
def test_a_history_passes(seed):
    assert sum(len(subscriber.replies) for subscriber in world_of(messages(seed)).run().subscribers) > 100


@pytest.mark.parametrize("canary, what", [("no-copies", "instead of"), ("no-names", "twice")])
def test_a_canary_is_caught(search, canary, what):
    search.catch_alone(lambda seed: messages(seed, "clean"), canary, what)
