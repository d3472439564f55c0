"""Three nodes without sockets, on which databases 1 and 2 are whole, and 0 and 3 are spread."""

from contextlib import closing

import pytest

from cluster.placement.databases import numbers_of
from tests.resp_kv.faulty import FaultyNodes


@pytest.fixture
def nodes(tmp_path):
    with closing(FaultyNodes(tmp_path)) as made:
        for node in made:
            for database in 1, 2:
                node.rig.node.keyspaces[database].database = numbers_of([1, 2], 1)[database]
            node.whole.hints.bytes_max, node.whole.hints.window_ms = 1 << 24, 600_000
        yield made
