"""A large collection gets more levels of leaves, and its items stay where they are."""

import pytest

from cluster.atomic.known import IDLE_MS
from cluster.atomic.leaves import COUNTS, FIRST
from cluster.atomic.loading import depth_first
from cluster.placement.keys import stored_key
from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_large_collections import known, repair, small
from tests.resp_kv.routing.test_two_sides import cut

__all__ = ["nodes", "small"]

KEY = stored_key(0, b"h")


@pytest.fixture
def client(nodes):
    """Eight more fields fit into the first level."""
    fill(nodes.clients[0], range(120))
    return nodes.clients[0]


def fill(client, names, key="h"):
    client.run("HSET", key, *[word for name in names for word in (name, 10)])


def read_anew(nodes, *words):
    known(nodes, 0).forget(KEY)
    return nodes.clients[0].run(*words)


def test_growing_writes_head_mark_and_one_leaf(nodes, client):
    fill(client, range(128))
    replica = nodes[1].coordinator.replica
    before = replica.stored
    assert client.run("HSET", "h", "more", 1) == 1
    assert replica.stored - before == 3 and nodes.state(0, b"h").head.spread == 2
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
def test_a_field_that_two_sides_have_put_at_two_levels(nodes, client, last, line, left):
    with cut(nodes) as sides:
        fill(sides[0], range(200, 300))
        sides[1 - last].run("HSET", "h", "both", 1)
        nodes.pass_ms(5)
        sides[last].run("HSET", "h", "both", 2)
    assert client.pipeline("HGET h both", "HLEN h") == [b"2", 221]
    client.pipeline(line)
    assert read_anew(nodes, "HGET", "h", "both") == left


def test_the_coordinator_forgets_what_was_removed_long_ago(nodes, client):
    def churn(names):
        for name in names:
            client.run("HSET", "h", name, 1)
            client.run("HDEL", "h", name)
        return known(nodes, 0).look(KEY).bytes

    first = churn(range(1000, 1200))
    repair(nodes, 2)
    assert churn(range(2000, 2100)) < first
    assert read_anew(nodes, "HLEN", "h") == 120


def test_one_collection_beyond_the_cache_is_not_read_for_each_command(nodes, client):
    known(nodes, 0).bytes_max = 1000
    client.run("HSET", "h", 1, 1)
    large = known(nodes, 0).look(KEY)
    client.run("HSET", "h", 1, 2)
    assert large is not None and known(nodes, 0).look(KEY) is large
    fill(client, range(120), "{h}other")
    assert known(nodes, 0).look(KEY) is None and known(nodes, 0).oversized
    known(nodes, 0).tick(known(nodes, 0).now_ms + IDLE_MS + 1)
    assert not known(nodes, 0).oversized


def test_loading_comes_to_each_leaf_once():
    assert sorted(number for _, number in depth_first(COUNTS)) == list(range(FIRST[-1]))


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


def test_values_that_have_grown_leave_a_full_leaf(nodes, client, monkeypatch):
    monkeypatch.setattr("cluster.atomic.leaves.BYTES_PER_LEAF", 300)
    for name in range(120):
        client.run("HSET", "h", name, "v" * 200)
    assert max(len(record[-1]) for record in known(nodes, 0).look(KEY).leaves.values()) < 1200
    assert read_anew(nodes, "HVALS", "h") == [b"v" * 200] * 120
