"""The runs of fixed.py."""

from dataclasses import replace

import pytest

from tests.sim.fixed import FIXED
from tests.sim.run import failure_of
from tests.sim.search import marks

# Any change to the code shifts the delays that a seed draws. A few seeds in a hundred wait for long.
SEEDS = 150
SEEDS_A_TEST = 25                  # so that each stays far below the time limit of a test


@pytest.mark.slow
@pytest.mark.parametrize("name", FIXED)
def test_a_command_ends_when_no_time_is_left(search, name):
    search.reach(lambda seed: replace(FIXED[name](), seed=seed),
                 marks("no time is left for another attempt"), FIXED[name]().seed)


@pytest.mark.long
@pytest.mark.parametrize("offset", range(0, SEEDS, SEEDS_A_TEST))
@pytest.mark.parametrize("name", FIXED)
def test_a_series_of_faults_does_not_keep_a_client_waiting(name, offset):
    first = FIXED[name]().seed + offset
    for seed in range(first, first + SEEDS_A_TEST):
        failure = failure_of(replace(FIXED[name](), seed=seed))
        assert failure is None, f"with seed {seed}: {failure}"
