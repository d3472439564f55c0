"""A plain SET takes no lock, so it may come while a command of its key is under way. It is not lost."""

import pytest

from resp_kv.routing.migrate import deletion
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


@pytest.mark.parametrize("lines, left", [
    (["SET a 1", "WATCH a", "MULTI", "DEL a", "EXEC"], b"50"), (["SET a 1", "INCR a"], b"51"),
    (["SADD a 1", "SADD a 2"], b"50")])
def test_while_replicas_are_read(nodes, lines, left):
    client, other = nodes.clients[0], nodes.clients[2]
    client.pipeline("KV.CONSISTENCY READ ALL", *lines[:-1])
    nodes.hold(1, 0)
    assert client.pipeline(lines[-1]) == [] and other.run("SET", "a", 50) == b"OK"
    nodes.let_go()
    assert other.run("GET", "a") == left


def test_one_that_overtakes_the_deletion_of_a_moved_key(nodes):
    client, router = nodes.clients[0], nodes[0].router
    client.pipeline("SET a 1", "WATCH a")
    deliver, late = nodes.deliver, []
    nodes.deliver = lambda *sent: late.append(sent) if sent[2][8:9] == b"a" else deliver(*sent)
    job = router.job_of(client.connection, None, None)
    router.run(deletion(job, b"a", client.connection.watched[0, b"a"]), lambda *_: None)
    nodes.run()
    nodes.deliver = deliver
    assert late and client.run("SET", "a", 50) == b"OK"
    for sent in late:
        deliver(*sent)
    nodes.run()
    assert client.run("GET", "a") == b"50"
