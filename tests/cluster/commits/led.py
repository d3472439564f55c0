"""Three nodes without sockets, of which node 0 leads the commit log of the tag {t}."""

import pytest

from tests.resp_kv.faulty import FaultyNodes


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path)
    assert made.ask(0, "INCR {t}n") == 1
    yield made
    made.close()
