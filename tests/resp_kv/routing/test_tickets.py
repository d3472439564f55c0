"""The ticket of a forwarded command (atomic/receipts.pyx). Node 0 is the leader."""

import pytest

from cluster.bus import deadline
from cluster.requests import remote
from tests.resp_kv.routing.test_fence import made_of, warm_up


@pytest.fixture
def nodes(tmp_path):
    made = made_of(tmp_path, 4, 3)
    warm_up(made, "SET n 1")
    yield made
    made.close()


def test_the_last_attempt_is_settled_too(nodes, monkeypatch):
    """Or its client would go on before the cut-off, and the attempt could follow what it does next."""
    monkeypatch.setattr(deadline, "ATTEMPTS_MAX", 0)
    nodes.lose_frames(lambda frame: (frame.source, frame.target) == (3, 0))
    reply = nodes.ask(3, "INCR n")
    nodes.lose_frames()
    later = nodes.ask(1, "INCRBY n 10")
    nodes.deliver_late(nodes.lost)
    assert (reply, later, nodes.ask(1, "INCRBY n 0")) == (2, 12, 12)


def test_no_write_can_have_a_session_as_its_stamp(nodes):
    """The receipt of a command would then say that a plain write has been seen, and that would be lost."""
    sessions = []
    nodes.lose_frames(lambda frame: frame.kind == "X" and sessions.append(frame.header["actor"]))
    assert nodes.ask(3, "INCR n") == 2
    assert max(sessions) >> 16 > nodes[3].clock.now_ms * 10


@pytest.mark.parametrize("lanes, has_ticket", [(0, False), (1, True)])
def test_a_command_goes_without_a_ticket_only_while_all_lanes_are_in_use(nodes, monkeypatch, lanes,
                                                                         has_ticket):
    monkeypatch.setattr(remote, "LANES_MAX", lanes)
    sessions = []
    nodes.lose_frames(lambda frame: frame.kind == "X" and frame.body and sessions.append(
        frame.header["actor"]))
    assert [nodes.ask(3, "INCR n") for _ in range(2)] == [2, 3]
    assert list(map(bool, sessions)) == [has_ticket, has_ticket]
