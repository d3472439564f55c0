import pytest

from tests.resp_kv.commands.hashes.servers import OneNode, ThreeNodes


@pytest.fixture(params=[OneNode, ThreeNodes])
def server(request, tmp_path):
    made = request.param(tmp_path)
    yield made
    made.close()


@pytest.fixture
def alone(tmp_path):
    """One node with the usual limit on a pair, and the limits of `maxmemory 256mb`."""
    made = OneNode(tmp_path, max_pair_bytes="16mb", max_reply_bytes="64mb", max_expanded_bytes="64mb")
    yield made
    made.close()
