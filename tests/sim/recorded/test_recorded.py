"""Scripts and commands across slots pass the checkers."""

import pytest

from tests.sim.across.scenario import LAYOUTS
from tests.sim.history import OK
from tests.sim.recorded.scenario import recorded
from tests.sim.run import digest_of, run_many
from tests.sim.search import shows
from tests.sim.whole.operation import Form


@pytest.mark.slow
@pytest.mark.parametrize("layout", ["calm", "dead", "three", "moves", "full"])
def test_a_history_is_strictly_serializable(search, layout):
    search.reach(lambda seed: recorded(seed, layout, "transfers"), shows(lambda world: sum(
        one.form is Form.SCRIPT and one.is_across and one.result == OK
        for one in world.operations if one.writes) >= 3))


@pytest.mark.slow
def test_a_seed_is_a_history():
    assert digest_of(recorded(2)) == digest_of(recorded(2))


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_many_histories_are_strictly_serializable():
    assert not list(run_many(len(LAYOUTS), 200, "recorded", processes=1))
