"""A write with a context follows the acknowledged writes that its own node has missed."""

import pytest

from tests.resp_kv.faulty import FaultyNodes

MAJORITIES = [(), ("W", 2), ("W", 3), ("LEVEL", "ALL"), ("LEVEL", "LOCAL_QUORUM"), ("LEVEL", "EACH_QUORUM")]


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path)
    yield made
    made.close()


def write_past_node_2(nodes, command):
    """Nodes 0 and 1 acknowledge a write, by clocks that are a little ahead."""
    nodes.lose_frames(lambda frame: frame.target == 2)
    for number in (0, 1):
        nodes.nodes[number].clock.now_ms += 5
    assert nodes.begin(0, command).is_done()
    nodes.lose_frames()


@pytest.mark.parametrize("level", MAJORITIES)
@pytest.mark.parametrize("missed, sibling", [("SET k 1", b"1"), ("DEL k", None), ("INCR k", b"1"),
                                             (("KV.SET", "k", 1, "CONTEXT", ""), b"1")])
def test_it_is_the_newest_sibling(nodes, missed, sibling, level):
    context = nodes.ask(0, "KV.SET k 0")
    write_past_node_2(nodes, missed)
    nodes.ask(2, ("KV.SET", "k", "last", "CONTEXT", context, *level))
    nodes.repair()
    assert [nodes.ask(number, "KV.GET k R 1")[1] for number in range(3)] == [[b"last", sibling]] * 3


def test_a_delete_hides_the_value_that_it_has_not_seen(nodes):
    context = nodes.ask(0, "KV.SET k 0")
    write_past_node_2(nodes, "SET k 1")
    nodes.ask(2, ("KV.DEL", "k", "CONTEXT", context))
    assert nodes.ask(0, "KV.GET k R 3")[1] == [None, b"1"]


def test_its_context_does_not_cover_what_only_the_node_has_read(nodes):
    write_past_node_2(nodes, "SET k unseen")
    context = nodes.ask(2, ("KV.SET", "k", "first", "CONTEXT", ""))
    nodes.ask(2, ("KV.SET", "k", "second", "CONTEXT", context))
    assert nodes.ask(0, "KV.GET k R 3")[1] == [b"second", b"unseen"]


@pytest.mark.parametrize("level", ["ONE", "LOCAL_ONE", "ANY"])
def test_below_a_majority_it_needs_no_other_replica(nodes, level):
    nodes.split([0, 1], [2])
    nodes.ask(2, ("KV.SET", "k", "alone", "CONTEXT", "", "LEVEL", level))
    assert nodes.ask(2, "KV.GET k R 1")[1] == [b"alone"]


def test_the_read_level_of_its_connection_does_not_matter(nodes):
    nodes.split([0], [1, 2])
    nodes.ask(2, "KV.CONSISTENCY READ ALL", ("KV.SET", "k", "v", "CONTEXT", ""))
    assert nodes.ask(1, "KV.GET k R 1")[1] == [b"v"]
