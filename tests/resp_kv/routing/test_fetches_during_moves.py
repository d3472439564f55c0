"""A step of a move does not fail a command that is fetching the items of a large collection."""

from contextlib import closing

import pytest

from cluster.repair.format import QUESTION
from tests.cluster.topology import changed
from tests.resp_kv.faulty import STEP_MS, FaultyNodes


@pytest.mark.sampled
@pytest.mark.parametrize("through", [0, 2])
@pytest.mark.parametrize("first", [(0, 1, 2), (0,), (1, 2)], ids=["all", "the-leader", "the-sources"])
@pytest.mark.parametrize("replicas", [(0, 2, 1), (1, 0, 2), (0, 2)])
def test_whichever_nodes_learn_of_the_step_first(tmp_path, replicas, first, through):
    with closing(FaultyNodes(tmp_path)) as nodes:
        assert nodes.ask(0, ("SADD", "s", *range(2000))) == 2000
        nodes.wait_ms(STEP_MS)
        nodes.lose_frames(lambda frame: frame.kind == QUESTION)
        pending = nodes.begin(through, "KV.CONSISTENCY READ ALL", "SISMEMBER s 7")
        nodes.wait_until(lambda: nodes.lost)
        nodes.document = changed(nodes.document, [replicas])
        for number in first:
            nodes[number].whole.use_document(nodes.document)
        nodes.lose_frames()
        if first != (0,):                  # else the leader repeats its questions, under the new topology
            nodes.deliver_late(nodes.lost)
        nodes.wait_ms(500)
        for number in {0, 1, 2}.difference(first):
            nodes[number].whole.use_document(nodes.document)
        assert nodes.finish(pending) == 1
