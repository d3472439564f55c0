"""The runs of fixed.py."""

from dataclasses import replace

import pytest

from tests.sim.fixed import FIXED
from tests.sim.run import failure_of

# Any change to the code shifts the delays that a seed draws. A few seeds in a hundred meet the defect.
SEEDS = 150


class LateAnswer(Exception):
    """The known failure. Any other one fails the test."""


@pytest.mark.xfail(raises=LateAnswer, strict=True,
                   reason="a command has several deadlines, which add up under a series of faults")
@pytest.mark.parametrize("name", FIXED)
def test_a_series_of_faults_does_not_keep_a_client_waiting(name):
    first = FIXED[name]().seed
    for seed in range(first, first + SEEDS):
        failure = failure_of(replace(FIXED[name](), seed=seed))
        if failure is not None and failure.startswith("a client was forgotten"):
            raise LateAnswer(f"with seed {seed}: {failure}")
        assert failure is None, f"with seed {seed}: {failure}"
