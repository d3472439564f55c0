"""Bad disks: histories pass, and fail with one rule broken."""


import pytest

from tests.sim.disks.scenario import LAYOUTS, bank_disk, whole_disk
from tests.sim.history import OK
from tests.sim.run import options_of_seed, world_of
from tests.sim.search import passed

pytestmark = pytest.mark.slow


@pytest.mark.sampled
@pytest.mark.parametrize("scenario", [whole_disk, bank_disk])
@pytest.mark.parametrize("layout", dict.fromkeys(LAYOUTS))
def test_a_history_passes(scenario, layout):
    world = world_of(scenario(LAYOUTS.index(layout))).run()
    assert sum(operation.result == OK for operation in world.operations) > 10


@pytest.mark.parametrize("canary, layout, what", [
    ("no-verdict", "failing reads", ""), ("no-verdict", "hanging reads", "keeps a lead"),
    ("keeps-commands", "hanging reads", "error"), ("no-comparison", "slow reads", "all disks are slow"),
    ("no-return", "bad sectors", "does not return")])
def test_a_canary_is_caught(search, canary, layout, what):
    search.catch_alone(lambda seed: whole_disk(seed, layout), canary, what)


def test_an_item_is_stored_after_the_first_read_of_a_recount_has_failed():
    passed(options_of_seed("whole-disk", 930007))
