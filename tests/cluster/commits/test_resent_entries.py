"""An entry that a follower could not log for lack of an earlier one reaches it without a time-out."""

from tests.cluster.commits.led import nodes

__all__ = ["nodes"]


def held_for(nodes, follower):
    """Take the frames that were held back for a follower, in the order of their sending."""
    held = [frame for frame in nodes.lost if frame[1] == follower]
    nodes.lost = [frame for frame in nodes.lost if frame[1] != follower]
    return held


def meet_the_gap_twice(nodes, *last_commands):
    """Let the second of two entries reach node 1 before the first, also when both are sent again.

    Return the two clients, and the frame of the first entry."""
    nodes.lose_frames(lambda frame: frame.kind == "a")
    clients = nodes.begin(0, "INCR {t}a"), nodes.begin(0, *last_commands)
    for _ in range(2):
        first, second = held_for(nodes, 1)
        nodes.deliver_late([second])
    assert not any(client.is_done() for client in clients)
    nodes.lose_frames(lambda frame: frame.kind == "a" and frame.target == 2)
    return clients, first


def test_an_entry_is_sent_again_when_the_one_before_it_is_complete(nodes):
    clients, first = meet_the_gap_twice(nodes, "INCR {t}b")
    nodes.deliver_late([first])
    assert [client.is_done() and client.output for client in clients] == [b":1\r\n"] * 2


def test_so_is_one_that_the_other_follower_has_logged_if_its_level_needs_all(nodes):
    clients, _ = meet_the_gap_twice(nodes, "KV.CONSISTENCY WRITE ALL", "INCR {t}b")
    nodes.deliver_late(held_for(nodes, 2))
    assert [client.is_done() and client.output for client in clients] == [b":1\r\n", b"+OK\r\n:1\r\n"]


def test_so_is_one_whose_refusal_comes_after_that(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "a")
    clients = nodes.begin(0, "INCR {t}a"), nodes.begin(0, "INCR {t}b")
    nodes.deliver_late(held_for(nodes, 1)[1:])
    first, second = held_for(nodes, 1)
    nodes.lose_frames(lambda frame: frame.kind == "b")
    nodes.deliver_late([second])
    refusal = held_for(nodes, 0)
    nodes.lose_frames(lambda frame: frame.kind == "a" and frame.target == 2)
    nodes.deliver_late([first, *refusal])
    assert [client.is_done() and client.output for client in clients] == [b":1\r\n"] * 2
