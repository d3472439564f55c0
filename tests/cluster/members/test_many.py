"""Far more members than a message has room for. 60 with room for 4 are as 1,000 with room for 64."""

import pytest

from cluster.members.membership import Options
from cluster.topology.changes import following_of
from tests.cluster.gossip_rig import cluster, downs

CRAMPED = Options(marks_max=4)


@pytest.mark.slow
def test_nobody_is_suspected_who_answers():
    _, nodes = cluster(60, 15_000, CRAMPED)
    assert [change for node in nodes for change in node.events.changes] == []


@pytest.mark.slow
def test_a_silent_one_is_declared_down_while_all_tell_of_a_new_document():
    network, nodes = cluster(60, 2000, CRAMPED, refuses=False)
    network.kill(nodes.pop())
    network.run(3000)
    nodes[0].change_document(following_of(nodes[0].document))
    assert network.run_until(lambda: downs(nodes) == [(node.index, 59) for node in nodes], 5000) is not None
