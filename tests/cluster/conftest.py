from contextlib import closing

import pytest

from tests.cluster.nodes import Nodes
from tests.resp_kv.rig import rig

__all__ = ["rig"]


@pytest.fixture
def nodes(tmp_path):
    with closing(Nodes(tmp_path, 3)) as made:
        yield made
