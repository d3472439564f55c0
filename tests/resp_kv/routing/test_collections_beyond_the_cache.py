"""Large collections on nodes that have next to no memory for them, and read their items from tables."""

from random import Random

import pytest

from tests.cluster.paging.test_against_memory import TYPES
from tests.resp_kv.large import forget, indexes, small
from tests.resp_kv.paged import PagedNode, tiny_pages
from tests.resp_kv.replicated import nodes

__all__ = ["nodes", "small", "tiny_pages"]
JOB = b"j" * 200


@pytest.fixture(autouse=True)
def no_cache(nodes):
    for number in range(3):
        indexes(nodes, number).residents.cache.bytes_max = 4000


def test_two_long_queues_are_served_by_turns_without_asking_other_nodes_for_items(nodes):
    client = nodes.clients[1]
    for key in ("{q}a", "{q}b") * 2:
        client.run("RPUSH", key, *[b"%d" % number + JOB for number in range(150)])
    nodes.delivered.clear()
    for number in range(20):
        for key in ("{q}a", "{q}b"):
            assert (client.run("RPUSH", key, JOB), client.run("LPOP", key)) == (301, b"%d" % number + JOB)
    assert "M" not in [kind for _, _, kind in nodes.delivered]
    assert all(indexes(nodes, number).residents.bytes < 50_000 for number in range(3))


def test_a_failed_command_leaves_no_trace(nodes):
    client = nodes.clients[0]
    client.run("HSET", "h", *range(200))
    client.run("HSET", "h", "text", "x")
    assert "max-pair-bytes" in str(client.run("HINCRBY", "h", b"n" * 20_000, 1))
    assert client.run("HLEN", "h") == 101


@pytest.mark.parametrize("kind", TYPES)
def test_random_commands_against_a_single_node(tmp_path, nodes, tiny_pages, kind):
    draw, (command, everything), single = Random(1), TYPES[kind], PagedNode(tmp_path / "single")
    for step in range(300):
        words = everything if step % 20 == 19 else command(draw)
        reply, expected = nodes.clients[step % 3].run(*words), single.run(*words)
        assert words[0] == "XINFO" or repr(reply) == repr(expected), (step, words)
        if step % 50 == 25:
            forget(nodes, step % 3)
            nodes[step % 3].rig.flush_to_tables()
    single.rig.close()
