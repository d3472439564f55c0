"""A leader's copies of collections that are too large for its memory, which it keeps on its disk."""

from random import Random

import pytest

from cluster.atomic import known, leaves
from cluster.storage.swap import SwapArea
from tests.cluster.paging.test_against_memory import TYPES
from tests.resp_kv.paged import PagedNode, tiny_pages
from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_large_collections import small

__all__ = ["nodes", "small", "tiny_pages"]
JOB = b"j" * 200


@pytest.fixture
def leader(nodes, small, monkeypatch):
    """The copies of node 0, which has next to no memory for them, like the others."""
    monkeypatch.setattr(known, "SWAPPED_BYTES_MIN", 2000)
    monkeypatch.setattr(leaves, "ITEMS_PER_LEAF", 1)
    for node in nodes:
        node.locks.known.swap, node.locks.known.bytes_max = SwapArea(shared_of(node)), 4000
    return nodes[0].locks.known


def shared_of(node):
    return node.rig.node.keyspaces[0].shared


def swap_records(node):
    return sum(1 for _ in node.rig.engine.scan(b"\xd0", b"\xe0"))


def test_two_long_queues_are_served_by_turns_without_being_read_again(nodes, leader):
    client = nodes.clients[1]
    for key in ("{q}a", "{q}b") * 2:
        client.run("RPUSH", key, *[b"%d" % number + JOB for number in range(150)])
    copies = dict(leader.swapped)
    for number in range(20):
        for key in ("{q}a", "{q}b"):
            assert (client.run("RPUSH", key, JOB), client.run("LPOP", key)) == (301, b"%d" % number + JOB)
    assert len(copies) == 2 and leader.swapped == copies
    leader.tick(0)
    shared_of(nodes[0]).residents.end_turn()
    assert leader.bytes + shared_of(nodes[0]).residents.bytes < 50_000


def test_the_copy_goes_with_its_collection_and_with_its_process(nodes, leader):
    client = nodes.clients[0]
    for key in ("{q}a", "{q}b") * 2:
        client.run("SADD", key, *range(200))
    both = swap_records(nodes[0])
    client.run("DEL", "{q}a")
    leader.tick(0)
    nodes.pass_ms(200)
    assert 200 < swap_records(nodes[0]) < both - 200
    SwapArea(shared_of(nodes[0]))
    assert swap_records(nodes[0]) == 0


def test_a_failed_command_leaves_no_trace_in_the_copy(nodes, leader):
    client = nodes.clients[0]
    client.run("HSET", "h", *range(200))
    client.run("HSET", "h", "text", "x")
    assert "max-pair-bytes" in str(client.run("HINCRBY", "h", b"n" * 20_000, 1))
    assert (client.run("HLEN", "h"), len(leader.swapped)) == (101, 1)


@pytest.mark.parametrize("kind", [
    kind if kind == "sorted set" else pytest.param(kind, marks=pytest.mark.long) for kind in TYPES])
def test_random_commands_against_a_single_node(tmp_path, nodes, leader, tiny_pages, kind):
    draw, (command, everything), single = Random(1), TYPES[kind], PagedNode(tmp_path / "single")
    for step in range(150 if kind == "sorted set" else 400):
        words = everything if step % 20 == 19 else command(draw)
        reply, expected = nodes.clients[step % 3].run(*words), single.run(*words)
        assert words[0] == "XINFO" or repr(reply) == repr(expected), (step, words)
    assert leader.swapped
    single.rig.close()
