"""A leader lets no command begin while somebody waits for a moment without entries in flight."""

from contextlib import closing

import pytest

from cluster.commits.proposing import propose_empty
from tests.resp_kv.faulty import FaultyNodes

APPEND = "a"


@pytest.fixture
def nodes(tmp_path):
    with closing(FaultyNodes(tmp_path)) as made:
        assert made.ask(0, "INCR n") == 1
        yield made


def pause_behind_an_entry(nodes, for_ms):
    """Return the leader, a list for the length of its queue at the callback, and two commands under way."""
    leader, seen = nodes[0].logs.leaders[0], []
    nodes.lose_frames(lambda frame: frame.kind == APPEND)
    first = nodes.begin(0, "INCR n")
    leader.election.between_entries(nodes[0].monotonic_ms + for_ms, lambda: seen.append(len(leader.queue)))
    second = nodes.begin(0, "INCR n")
    assert len(leader.queue) == 1 and not seen
    return leader, seen, first, second


def test_the_callback_comes_between_the_entry_in_flight_and_the_next_command(nodes):
    _, seen, first, second = pause_behind_an_entry(nodes, 1000)
    late = nodes.lost[:]
    nodes.heal()
    nodes.deliver_late(late)
    assert (nodes.finish(first), nodes.finish(second), seen) == (2, 3, [0])


def test_a_pause_ends_when_it_is_due(nodes):
    leader, seen, _, _ = pause_behind_an_entry(nodes, 100)
    nodes.wait_until(lambda: seen)
    assert seen == [1] and leader.is_ready()


def test_an_empty_entry_completes_in_the_same_term(nodes):
    leader = nodes[0].logs.leaders[0]
    term, complete = leader.term, leader.complete
    propose_empty(leader)
    nodes.wait_until(lambda: leader.complete > complete)
    assert leader.term == term
