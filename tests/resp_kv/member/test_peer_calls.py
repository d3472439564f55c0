"""Calls between nodes when a member is slow, lost or sends nonsense."""

from types import SimpleNamespace

import pytest

from cluster.bus.wire import BadFrame, split_frame
from resp_kv.member.peer_calls import CLIENT_IDS_A_MEMBER
from resp_kv.node.host import Timer
from resp_kv.resp.encoding import encoded_commands
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


@pytest.fixture
def calls(nodes):
    """Those of node 0. Its messages are kept in `sent`, and the tests answer for the other nodes."""
    calls, relay, sent, timers = nodes[0].member.calls, nodes[0].member.relay, [], []
    calls.node.host.call_later = lambda _, callback: timers.append(callback) or Timer()
    relay.send = lambda member, frame: sent.append((member, *split_frame(frame)[3:])) or relay.is_up
    calls.sent, calls.timers, relay.is_up = sent, timers, True
    return calls


def ping(calls):
    return calls.call(SimpleNamespace(may_wait=True), [b"PING"])


def answer(calls, member):
    calls.receive(member, b"!%d" % calls.number, b":1\r\n")


def replies_of(steps):
    with pytest.raises(StopIteration) as stop:
        next(steps)
    return stop.value.value


def test_a_silent_member_is_waited_for_once(calls):
    for waits_for_it in True, False:
        next(steps := ping(calls))
        answer(calls, 1)
        assert bool(calls.pending) == waits_for_it
        calls.timers.pop()()
        assert replies_of(steps) == {1: b":1\r\n"}
    answer(calls, 2)
    assert not calls.overdue


@pytest.mark.parametrize("link", [(0, 2), (2, 0)])
def test_a_silent_member_is_waited_for_again_over_a_new_connection(nodes, calls, link):
    next(ping(calls))
    answer(calls, 1)
    calls.timers.pop()()
    nodes.disconnect(*link)
    nodes.connect(*link)
    next(steps := ping(calls))
    answer(calls, 1)
    answer(calls, 2)
    assert replies_of(steps).keys() == {1, 2}


def test_a_silent_member_is_called_once_more(calls):
    next(ping(calls))
    answer(calls, 1)
    calls.sent.clear()
    calls.timers.pop()()
    assert calls.sent == [(2, b"?%d" % calls.number, encoded_commands([[b"PING"]]))]


def test_a_member_that_could_not_answer_says_when_it_can(calls):
    calls.relay.is_up = False
    calls.receive(1, b"?7", b"PING\r\n")
    calls.relay.is_up = True
    calls.on_connected(1)
    assert calls.sent[-1] == (1, b"!0", b":1\r\n")


def test_a_lost_member_is_not_waited_for(nodes, calls):
    next(steps := ping(calls))
    nodes.disconnect(1, 0)
    answer(calls, 2)
    assert replies_of(steps) == {2: b":1\r\n"}


@pytest.mark.parametrize("line", [b"ACL SETUSER new on", b"CONFIG SET maxclients 1", b"SHUTDOWN", b"GET k",
                                  b"CLIENT PAUSE", b"CLIENT KILL ID x"])
def test_other_commands_are_refused(calls, line):
    calls.receive(1, b"?7", encoded_commands([line.split()]))
    [(member, key, reply)] = calls.sent
    assert (member, key, reply[:4]) == (1, b"!7", b"-ERR") and calls.node.users.get(b"new") is None


@pytest.mark.parametrize(("key", "body"), [
    (b"?x", b"PING\r\n"), (b"?1", b""), (b"!1", b":1"), (b"?1", b"*x\r\n")])
def test_damaged_calls_are_refused(calls, key, body):
    with pytest.raises(BadFrame):
        calls.receive(1, key, body)


def test_a_missed_invalidation_is_made_up_for_by_one_of_all_keys(nodes, calls):
    listener, calls.relay.is_up = 2 * CLIENT_IDS_A_MEMBER + 5, False
    forward = calls.node.observers.tracking.forward
    assert forward(listener, [b"key"]) and not forward(5, [b"key"])
    calls.relay.is_up = True
    nodes[0].member.tick()
    nodes[0].member.tick()
    assert calls.sent[1:] == [(1, b"?0", encoded_commands([[b"INVALIDATE", b"%d" % listener]]))]
