"""Each test runs on a standalone cluster and in a spread database, with nodes of its own."""

import contextlib

import pytest

from tests.e2e.failover.rig import DefaultCluster
from tests.e2e.network import Network, why_not


@pytest.fixture(params=["whole", "spread"])
def cluster(request, tmp_path):
    with contextlib.ExitStack() as stack:
        network = None if why_not() else stack.enter_context(Network(3))
        is_whole = request.param == "whole"
        made = stack.enter_context(DefaultCluster(tmp_path, is_whole=is_whole, network=network))
        made.recover()
        yield made
        assert not any("Traceback" in node.log for node in made.nodes), made.logs
