"""Parameters that choose the level of a case (levels.py): a sample runs in CI, and all before a release."""

from functools import partial

import pytest

slow = partial(pytest.param, marks=pytest.mark.slow)
long = partial(pytest.param, marks=pytest.mark.long)


def seeds(count, in_ci=1):
    """Return the seeds below `count`, of which only the first `in_ci` are not long."""
    return [*range(in_ci), *map(long, range(in_ci, count))]
