"""Each test has nodes of its own, of the kind and size that `scenario` (rig.py) gives it."""

import pytest

from tests.e2e.failover.rig import running


@pytest.fixture
def cluster(request, tmp_path):
    with running(tmp_path, *request.param) as made:
        yield made
