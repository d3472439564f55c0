"""The runs of fixed.py."""

from dataclasses import replace

import pytest

from tests.sim.fixed import FIXED
from tests.sim.run import failure_of

# Any change to the code shifts the delays that a seed draws. A few seeds in a hundred wait for long.
SEEDS = 150
SEEDS_IN_CI = 50
SEEDS_A_TEST = 25                  # so that each stays far below the time limit of a test


@pytest.mark.slow
@pytest.mark.parametrize("offset", [
    pytest.param(offset, marks=pytest.mark.long if offset >= SEEDS_IN_CI else ())
    for offset in range(0, SEEDS, SEEDS_A_TEST)])
@pytest.mark.parametrize("name", FIXED)
def test_a_series_of_faults_does_not_keep_a_client_waiting(name, offset):
    first = FIXED[name]().seed + offset
    for seed in range(first, first + SEEDS_A_TEST):
        failure = failure_of(replace(FIXED[name](), seed=seed))
        assert failure is None, f"with seed {seed}: {failure}"
