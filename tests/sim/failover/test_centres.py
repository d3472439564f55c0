"""One busy key in several data centres: histories pass at both levels, and fail without the fence."""


import pytest

from tests.sim.failover.centres import LAYOUTS, SITES, centres
from tests.sim.history import OK
from tests.sim.run import world_of


@pytest.mark.parametrize("level", SITES)
@pytest.mark.parametrize("layout", dict.fromkeys(LAYOUTS))
def test_a_history_passes(layout, level):
    world = world_of(centres(LAYOUTS.index(layout), layout, level)).run()
    assert sum(operation.result == OK for operation in world.operations) > 10


@pytest.mark.slow
@pytest.mark.parametrize("level", ["QUORUM", "LOCAL_QUORUM"])
def test_the_canary_is_caught(search, level):
    search.catch_alone(lambda seed: centres(seed, "sets", level), "no-fence", "a SET was lost")
