"""A blind write at a replica that is not the first: the two write as a pair."""

import pytest

from cluster.quorum.levels import ALL
from tests.cluster.nodes import Nodes, increment
from tests.cluster.requests.test_leases import asked, with_holder


@pytest.fixture
def nodes(tmp_path):
    made = Nodes(tmp_path, 3)
    yield made
    made.close()


def test_it_takes_four_frames_and_the_first_replica_has_it_first(nodes):
    assert nodes.write(1, b"a", b"v").succeeded
    assert nodes.delivered == [(1, 0, "W"), (0, 1, "A"), (1, 2, "W"), (2, 1, "A")]
    assert nodes.values(b"a") == [b"v"] * 3


def test_a_level_that_needs_more_than_two_is_forwarded(nodes):
    assert nodes.write(1, b"a", b"v", level=ALL).succeeded
    assert nodes.delivered[0] == (1, 0, "F")


def test_what_was_built_on_it_meanwhile_is_not_overwritten(nodes):
    nodes.hold(0, 1)
    written = nodes.write(1, b"a", b"10")
    acknowledgement = nodes.held.pop()
    nodes.let_go()
    assert nodes.command(0, increment(b"a"), b"a") == [(b"11", None)]
    nodes.queue.append(acknowledgement)
    assert nodes.run() and written.succeeded
    assert nodes.values(b"a") == [b"11"] * 3


def test_it_is_stamped_past_what_the_first_replica_has(nodes):
    nodes[0].clock.now_ms += 200
    nodes.hold(0, 1)
    assert nodes.write(0, b"a", b"old").succeeded
    nodes.lose_held()
    assert nodes.write(1, b"a", b"new").succeeded
    assert nodes.values(b"a") == [b"new"] * 3


@pytest.mark.parametrize("then", [lambda nodes: nodes.pass_ms(100), lambda nodes: nodes.down(0)])
def test_the_third_replica_stands_in_for_a_first_that_is_silent_or_lost(nodes, then):
    nodes.hold(1, 0)
    written = nodes.write(1, b"a", b"v")
    assert not written.done
    then(nodes)
    assert nodes.run() and written.succeeded
    assert nodes.values(b"a") == [None, b"v", b"v"]


def test_the_holder_reads_it_alone(nodes):
    with_holder(nodes).write(1, b"a", b"v")
    assert nodes.read(0, b"a").request.value == b"v" and not asked(nodes)


def test_one_from_before_the_lease_says_nothing_of_what_others_have(nodes):
    nodes.hold(1, 0)
    nodes.write(1, b"a", b"old")
    late = nodes.held.pop()
    nodes.down(0)
    assert nodes.write(1, b"a", b"new").succeeded
    nodes.lose_held()
    nodes[1].whole.hints.window_ms = -10_000
    nodes.up(0)
    with_holder(nodes).queue.append(late)
    assert nodes.run().value(0, b"a") == b"old"
    assert nodes.read(0, b"a").request.value == b"new"
