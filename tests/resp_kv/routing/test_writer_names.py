"""The names under which a node writes collections (cluster/versions/writers.py)."""

from contextlib import closing
from dataclasses import replace

import pytest

from tests.resp_kv.replicated import Replicated

pytestmark = pytest.mark.slow


def connect(nodes, number, level):
    client = nodes.new_client(number)
    client.run("KV.CONSISTENCY", "READ", level, "WRITE", level)
    return client


@pytest.mark.parametrize("creating, adding", [("QUORUM", "LOCAL_QUORUM"), ("LOCAL_QUORUM", "QUORUM")])
def test_a_node_knows_its_own_stream_in_either_log_after_a_move(tmp_path, creating, adding):
    with closing(Replicated(tmp_path, dcs=["a", "a", "b"])) as nodes:
        moved = tuple(assignment._replace(since=2) for assignment in nodes.document.assignments)
        nodes.document = replace(nodes.document, epoch=2, assignments=moved)
        for node in nodes:
            node.whole.use_document(nodes.document)
        for level in creating, adding:
            nodes.pass_ms(10)
            assert connect(nodes, 0, level).run_patiently("XADD", "k", "*", "f", "v").endswith(b"-0")
