"""The fixture of the tests that search for a seed."""

import pytest

from tests.sim.search import FIRST_SEEDS, Search


@pytest.fixture
def search(request):
    file = request.path.relative_to(FIRST_SEEDS.parent).as_posix()
    return Search(f"{file}::{request.node.name}", request.config.option.refresh_seeds)
