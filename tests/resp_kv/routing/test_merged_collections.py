"""Two sides write one large hash, and its items merge one by one."""

import pytest

from tests.resp_kv.large import forget, repair, small
from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_two_sides import cut

__all__ = ["nodes", "small"]


@pytest.fixture
def client(nodes):
    fill(nodes.clients[0], range(120))
    return nodes.clients[0]


def fill(client, names, key="h"):
    client.run("HSET", key, *[word for name in names for word in (name, 10)])


def read_anew(nodes, *words):
    forget(nodes, 0)
    return nodes.clients[0].run(*words)


def test_a_write_stores_the_head_and_its_item(nodes, client):
    replica = nodes[1].coordinator.replica
    before = replica.stored
    assert client.run("HSET", "h", "more", 1) == 1 and replica.stored - before == 2
    assert client.pipeline("HSET h 1 new", "HDEL h 2", "HINCRBY h 3 1") == [0, 1, 11]
    assert read_anew(nodes, "HMGET", "h", 0, 1, 2, 3, "more") == [b"10", b"new", None, b"11", b"1"]


def test_growing_on_one_side_undoes_nothing_of_the_other(nodes, client):
    with cut(nodes) as (here, there):
        there.pipeline("HDEL h 1", "HINCRBY h 2 5", "HSET h 3 new")
        nodes.pass_ms(5)
        fill(here, range(200, 300))
        here.run("HINCRBY", "h", 2, 1)
    assert client.run("HMGET", "h", 1, 2, 3) == [None, b"16", b"new"]


@pytest.mark.parametrize("last", [0, 1])
@pytest.mark.parametrize("line, left", [("HDEL h both", None), ("HINCRBY h both 5", b"7")])
def test_a_field_that_two_sides_have_created(nodes, client, last, line, left):
    with cut(nodes) as sides:
        fill(sides[0], range(200, 300))
        sides[1 - last].run("HSET", "h", "both", 1)
        nodes.pass_ms(5)
        sides[last].run("HSET", "h", "both", 2)
    assert client.pipeline("HGET h both", "HLEN h") == [b"2", 221]
    client.pipeline(line)
    assert read_anew(nodes, "HGET", "h", "both") == left


@pytest.mark.parametrize("others", [0, 120])
@pytest.mark.parametrize("away", [(), (1,)])
def test_a_deleted_counter_does_not_come_back(nodes, others, away):
    """A replica may still have it when the coordinator has forgotten it."""
    client = nodes.clients[0]
    fill(client, range(others))
    for _ in range(3):
        client.run("HINCRBY", "h", "x", 100)
    repair(nodes, 2)
    fill(client, range(others))
    nodes.down(*away)
    client.run("DEL", "h")
    assert client.run("HINCRBY", "h", "x", 1) == 1
    nodes.up(*away)
    repair(nodes, 2)
    assert read_anew(nodes, "HGET", "h", "x") == b"1"


@pytest.mark.parametrize("others", [(), range(1, 120)])
def test_a_removal_does_not_rely_on_an_earlier_one_that_only_its_coordinator_has(nodes, client, others):
    fill(client, range(200, 300))
    client.run("HDEL", "h", "none", *others)
    repair(nodes, 2)
    nodes.down(1, 2, seen_by=[0])
    assert client.pipeline("KV.CONSISTENCY READ ONE WRITE ONE", "HDEL h 0")[1] == 1
    nodes.up(1, 2)
    client.run("KV.CONSISTENCY", "READ", "QUORUM", "WRITE", "QUORUM")
    assert client.run("HSET", "h", 0, "new") == client.run("HDEL", "h", 0) == 1
    nodes.lose(0)
    assert nodes.clients[1].run_patiently("HGET", "h", 0) is None
