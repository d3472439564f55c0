"""Calls between nodes when a member is slow, lost or sends nonsense."""

from types import SimpleNamespace

import pytest

from cluster.bus.wire import BadFrame
from resp_kv.node.host import Timer
from resp_kv.resp.encoding import encoded_commands
from resp_kv.shell.cluster.peer_calls import CLIENT_IDS_A_MEMBER, PeerCalls
from tests.resp_kv.rig import Rig


@pytest.fixture
def calls(tmp_path):
    rig, sent, timers = Rig(tmp_path), [], []
    rig.node.host.call_later = lambda _, callback: timers.append(callback) or Timer()
    relay = SimpleNamespace(others=[1, 2], is_up=True)
    relay.send_one = lambda member, kind, key, body: sent.append((member, key, body)) or relay.is_up
    calls = PeerCalls(rig.node, relay, lambda member: True)
    calls.sent, calls.timers = sent, timers
    yield calls
    rig.close()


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
        assert bool(calls.calls) == waits_for_it
        calls.timers.pop()()
        assert replies_of(steps) == {1: b":1\r\n"}
    answer(calls, 2)
    assert not calls.overdue


def test_a_lost_member_is_not_waited_for(calls):
    next(steps := ping(calls))
    calls.member_lost(1)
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


def test_a_missed_invalidation_is_made_up_for_by_one_of_all_keys(calls):
    listener, calls.relay.is_up = 2 * CLIENT_IDS_A_MEMBER + 5, False
    assert calls.invalidate(listener, [b"key"]) and not calls.invalidate(5, [b"key"])
    calls.relay.is_up = True
    calls.tick()
    calls.tick()
    assert calls.sent[1:] == [(1, b"?0", encoded_commands([[b"INVALIDATE", b"%d" % listener]]))]
