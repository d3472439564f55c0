"""The head of a large collection is repaired before the leaf that was written with it."""

import pytest

from cluster.atomic.view import version_of
from cluster.placement.keys import leaf_key, stored_key
from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_two_sides import cut

__all__ = ["nodes"]
STORED = stored_key(0, b"s")


@pytest.fixture
def client(nodes):
    """Its node has the head of a set of 101 members, and a copy with 100."""
    nodes.clients[0].run("SADD", "s", *range(100))
    with cut(nodes) as (near, far):
        far.run("SADD", "s", "late")
    near.run("EXISTS", "s")
    near.run("KV.CONSISTENCY", "READ", "QUORUM")
    nodes.down(2)
    assert near.run("SCARD", "s") == 100
    nodes.up(2)
    return near


def repair_leaves(nodes):
    for leaf in [leaf_key(STORED, number) for number in range(16)]:
        nodes[0].coordinator.replica.apply_all([version_of(leaf, nodes[2].coordinator.replica.known(leaf))])


def test_a_read_at_all_finds_the_leaf(client):
    client.run("KV.CONSISTENCY", "READ", "ALL")
    assert client.run("SCARD", "s") == 101


def test_the_leaf_shows_when_it_is_repaired(nodes, client):
    repair_leaves(nodes)
    assert client.run("SCARD", "s") == 101


def test_the_leaf_is_repaired_while_a_command_has_the_copy(nodes, client):
    locks = nodes[0].locks
    assert locks.acquire({STORED: None})
    large = locks.known.take(STORED)
    repair_leaves(nodes)
    locks.known.give_back(STORED, large)
    locks.release({STORED: None})
    nodes[0].coordinator.replica.tick()
    assert client.run("SCARD", "s") == 101


@pytest.mark.parametrize("level", ["QUORUM", "ALL"])
def test_its_own_writes_leave_a_node_its_copy(nodes, level):
    client = nodes.clients[0]
    client.run("KV.CONSISTENCY", "READ", level)
    client.run("SADD", "s", *range(100))
    large = nodes[0].locks.known.look(STORED)
    for command in ("SADD s a", "SREM s 1", "EXPIRE s 100", "SCARD s"):
        client.pipeline(command)
    assert large is not None and nodes[0].locks.known.look(STORED) is large
