"""The head of a large collection is repaired before the item that was written with it."""

import pytest

from cluster.items.layout import item_key, prefix_of, stored_at
from cluster.placement.keys import stored_key
from tests.resp_kv.large import indexes, repair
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


def repair_item(nodes):
    key = item_key(prefix_of(STORED, nodes.state(2, b"s").head), b"late")
    nodes[0].coordinator.replica.apply_all([nodes[2].store.fetch_version(stored_at(key)).under(key)])


def test_a_read_at_all_finds_the_item(client):
    client.run("KV.CONSISTENCY", "READ", "ALL")
    assert client.run("SCARD", "s") == 101


def test_the_item_shows_when_it_is_repaired(nodes, client):
    repair_item(nodes)
    assert client.run("SCARD", "s") == 101


@pytest.mark.parametrize("level", ["QUORUM", "ALL"])
def test_its_own_writes_leave_a_node_its_copy(nodes, level):
    client = nodes.clients[0]
    client.run("KV.CONSISTENCY", "READ", level)
    client.run("SADD", "s", *range(100))
    [index] = indexes(nodes, 0).held.values()
    copy = index.watcher
    for command in ("SADD s a", "SREM s 1", "EXPIRE s 100", "SCARD s"):
        client.pipeline(command)
    assert copy is not None and index.watcher is copy


@pytest.mark.parametrize("is_refilling", [True, False])
def test_only_a_replica_that_may_still_be_brought_an_old_item_keeps_its_removal(nodes, is_refilling):
    nodes.clients[0].run("SADD", "s", *range(100))
    repair(nodes, 2)
    prefix = prefix_of(STORED, nodes.state(0, b"s").head)
    nodes.clients[0].run("SREM", "s", 1)
    removal = nodes[0].store.fetch_version(stored_at(item_key(prefix, b"1")))
    lacking, replica = item_key(prefix, b"lacking"), nodes[2].coordinator.replica
    replica.set_refilling(0, is_refilling)
    replica.apply_all([removal.under(lacking)])
    assert removal.tombstone
    assert (nodes[2].store.fetch_version(stored_at(lacking)) is not None) == is_refilling
