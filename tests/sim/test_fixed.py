"""The runs of fixed.py."""

import pytest

from tests.sim.fixed import FIXED
from tests.sim.run import failure_of


class LateAnswer(Exception):
    """The known failure. Any other one fails the test."""


@pytest.mark.xfail(raises=LateAnswer, strict=True,
                   reason="a command has several deadlines, which add up under a series of faults")
@pytest.mark.parametrize("name", FIXED)
def test_a_series_of_faults_does_not_keep_a_client_waiting(name):
    failure = failure_of(FIXED[name]())
    if failure is not None and failure.startswith("a client was forgotten, and answered only after"):
        raise LateAnswer(failure)
    assert failure is None, failure
