"""WAIT and WAITAOF count the other replicas that have a connection's writes, and never too many."""

import pytest

from resp_kv.node.host import Token
from tests.resp_kv.replicated import WAIT_TURN, nodes, parsed
from tests.resp_kv.rig import encode

__all__ = ["nodes"]
WRITES = ["SET a 1", "INCR a", "HSET h f v", "MSET a 1 b 2", "MULTI|SET a 1|EXEC"]


def wait(client, *words, steps=100):
    """The reply, or None if it is still waiting after so many times 10 ms."""
    connection = client.connection
    connection.feed(encode(*words))
    for _ in range(steps):
        if text := connection.take_output():
            return parsed(text)[0]
        client.nodes.pass_ms(10)
        if connection.waiting == WAIT_TURN:
            connection.resume()
    return None


@pytest.fixture
def client(nodes):
    nodes.pass_ms(10)
    nodes.pass_ms(1000)                    # a start leaves open what was missed before it
    return nodes.clients[1]


@pytest.mark.parametrize("write", WRITES)
def test_all_replicas_have_a_write(client, write):
    client.pipeline(*write.split("|"))
    assert wait(client, "WAIT", 1, 0) == 1
    assert wait(client, "WAIT", 2, 0) == 2
    assert wait(client, "WAIT", 9, 0) == 2
    assert wait(client, "WAITAOF", 1, 2, 0) == [1, 2]


@pytest.mark.parametrize("write", WRITES)
def test_a_replica_that_lacks_a_write_is_not_counted(nodes, client, write):
    nodes.down(2)
    client.pipeline(*write.split("|"))
    assert wait(client, "WAIT", 2, 100) == 1
    assert wait(client, "WAITAOF", 0, 2, 100)[1] < 2
    nodes.up(2)
    assert wait(client, "WAIT", 2, 100) == 1


def test_it_waits_for_a_write_that_is_under_way(nodes, client):
    nodes.hold(0, 2)
    assert client.run("INCR", "a") == 1
    assert wait(client, "WAIT", 2, 0, steps=20) is None
    nodes.let_go()
    assert wait(client, "PING") == 2


def test_a_write_at_level_one_is_counted_only_where_it_is(nodes, client):
    client.run("KV.CONSISTENCY", "WRITE", "ONE")
    nodes.down(0, 2)
    assert client.run("SET", "a", 1) == b"OK"
    client.run("KV.CONSISTENCY", "WRITE", "ALL")
    assert wait(client, "WAIT", 1, 50) == 0


def test_a_replica_that_cannot_sync_is_not_counted(nodes, client):
    nodes[2].rig.node.host.sync = lambda: Token(done=True, error="IOERR")
    client.run("SET", "a", 1)
    assert wait(client, "WAITAOF", 0, 2, 100) == [0, 1]


def test_without_writes_all_live_replicas_count(nodes, client):
    assert client.pipeline("MULTI", "WAIT 2 0", "EXEC")[-1] == [2]
    nodes.down(2)
    assert wait(client, "WAIT", 1, 0) == 1


@pytest.mark.parametrize("misses", [False, True])
def test_a_flush_counts_as_a_write(nodes, client, misses):
    nodes.down(*[2] * misses)
    client.connection.feed(encode("FLUSHDB"))
    assert wait(client, "PING") == b"OK"
    nodes.up(*[2] * misses)
    assert wait(client, "WAIT", 2, 100) == 2 - misses


def test_waiting_for_the_local_sync_syncs_the_replicas(nodes, client, monkeypatch):
    host, synced = nodes[0].rig.node.host, []
    monkeypatch.setattr(host, "sync", lambda sync=host.sync: synced.append(0) or sync())
    client.run("INCR", "a")
    assert wait(client, "WAITAOF", 1, 0, 0)[0] == 1 and synced


@pytest.mark.parametrize(("lost", "local"), [((2,), 1), ((0, 2), 0)])
def test_a_time_out_reports_the_local_sync_if_a_copy_is_synced(nodes, client, lost, local):
    """A sync takes a moment, so one that begins at the time-out is never done."""
    def sync():
        token = Token()
        nodes[1].call_later(5, lambda: setattr(token, "done", True))
        return token

    nodes[1].rig.node.host.sync = sync
    client.run("INCR", "a")
    nodes.down(*lost)
    assert wait(client, "WAITAOF", 1, 2, 150) == [local, 0]


@pytest.mark.parametrize("number", range(2))
def test_a_transaction_may_end_in_wait(nodes, number):
    value, replicas, synced = nodes.clients[number].pipeline(
        "MULTI", "INCR a", "WAIT 2 0", "WAITAOF 1 2 0", "EXEC")[-1]
    assert (value, synced) == (1, [0, 0]) and replicas <= 1
