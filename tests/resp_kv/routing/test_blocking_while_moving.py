"""A pop that its client has got stays popped, also where its key moves before the replicas hear of that."""

import pytest

from cluster.timing import timers
from resp_kv.routing.blocking.messages import HELD_MS
from tests.cluster.topology import changed
from tests.resp_kv.replicated import Replicated, parsed

OLD, NEW, CLIENT = (0, 1, 2), (0, 1, 3), 4


@pytest.fixture
def nodes(tmp_path):
    made = Replicated(tmp_path, 5, OLD)
    yield made
    made.close()


def test_a_replica_that_is_none_any_more_hears_that_a_pop_was_delivered(nodes):
    client = nodes.clients[CLIENT]
    assert client.run("RPUSH", "q", "first", "second") == 2
    nodes.pass_ms(100)
    nodes.hold(0, CLIENT)
    assert client.send("BLPOP", "q", 0) == b""
    for node in nodes:
        node.whole.use_document(changed(nodes.document, [NEW]))
    nodes.let_go()
    assert parsed(client.output()) == [[b"q", b"first"]]
    nodes.pass_ms(HELD_MS)
    nodes.pass_ms(len(OLD) * timers.UNDO_TURN.near_ms)
    assert client.run("LRANGE", "q", 0, -1) == [b"second"]
