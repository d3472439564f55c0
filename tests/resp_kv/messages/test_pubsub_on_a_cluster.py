"""Subscriptions hold at their node at once, and messages keep their order with a connection's commands."""

import pytest

from cluster.timing.timers import JOB_FENCE
from tests.resp_kv.messages.relayed import heard, nodes

__all__ = ["nodes"]

LEADER, FOLLOWER, OTHER = range(3)


@pytest.mark.parametrize(("subscribe", "publish"), [
    ("SUBSCRIBE", "PUBLISH"), ("PSUBSCRIBE", "PUBLISH"), ("SSUBSCRIBE", "SPUBLISH")])
def test_subscriptions_hold_before_they_are_confirmed(nodes, subscribe, publish):
    listener, publisher = nodes.new_client(FOLLOWER), nodes.clients[FOLLOWER]
    leave = subscribe.replace("SUBSCRIBE", "UNSUBSCRIBE")
    nodes.holds_messages = True
    assert listener.pipeline(f"{subscribe} a", "PING", f"{subscribe} b c", f"{leave} a") == []
    assert publisher.pipeline(f"{publish} a lost", f"{publish} b heard") == [0, 1]
    nodes.holds_messages = False
    assert [reply[-1] for reply in heard(listener)] == [1, b"", 2, 3, 2, b"heard"]
    assert nodes.clients[OTHER].pipeline(f"{publish} a lost", f"{publish} c heard") == [0, 1]
    assert [reply[-1] for reply in heard(listener)] == [b"heard"]


def test_a_long_pipeline_of_subscriptions_asks_the_other_nodes_once(nodes):
    listener, calls = nodes.new_client(FOLLOWER), nodes[FOLLOWER].member.calls
    before = calls.number
    assert len(listener.pipeline(*[f"SUBSCRIBE c{number}" for number in range(300)])) == 300
    assert calls.number == before + 1
    assert len(nodes.clients[OTHER].run("PUBSUB", "CHANNELS")) == 300


def test_a_silent_node_delays_a_confirmation_only_for_a_while(nodes):
    listener = nodes.new_client(FOLLOWER)
    nodes.holds_messages = True
    assert listener.pipeline("SUBSCRIBE a") == []
    nodes.pass_ms(1000)
    assert heard(listener) == [[b"subscribe", b"a", 1]]


def test_commands_with_keys_follow_a_subscription_in_order(nodes):
    client = nodes.new_client(FOLLOWER)
    client.run("HELLO", "3")
    assert client.pipeline("SUBSCRIBE a", "INCR n", "PUBSUB NUMSUB a", "GET n") == [
        [b"subscribe", b"a", 1], 1, [b"a", 1], b"1"]


def test_leaving_a_channel_keeps_the_pattern_of_the_same_name(nodes):
    nodes.new_client(FOLLOWER).pipeline("SUBSCRIBE a", "PSUBSCRIBE a", "UNSUBSCRIBE a")
    assert nodes.clients[FOLLOWER].run("PUBLISH", "a", "x") == 1


@pytest.mark.parametrize("commands", [
    ["SET k 1", "PUBLISH c done"], ["MULTI", "SET k 1", "PUBLISH c done", "EXEC"]])
@pytest.mark.parametrize("number", [LEADER, FOLLOWER])
def test_no_message_or_event_precedes_the_commit(nodes, number, commands):
    listener = nodes.new_client(number)
    nodes.clients[OTHER].run("CONFIG", "SET", "notify-keyspace-events", "E$")
    nodes.clients[OTHER].run("SET", "k", "0")
    listener.pipeline("SUBSCRIBE c __keyevent@0__:set")
    deliver, late = nodes.deliver, []
    nodes.deliver = lambda *frame: late.append(frame) if frame[2][8:9] == b"a" else deliver(*frame)
    nodes.clients[number].pipeline(*commands)
    assert heard(listener) == []
    nodes.deliver = deliver
    for frame in late:
        deliver(*frame)
    assert [reply[-1] for reply in heard(listener)] == [b"k", b"done"]


def test_a_publish_does_not_overtake_that_of_an_earlier_script(nodes):
    listener, client = nodes.new_client(FOLLOWER), nodes.clients[FOLLOWER]
    listener.pipeline("SUBSCRIBE c")
    nodes.holds_messages = True
    assert client.pipeline("EVAL return(redis.call('publish','c','first')) 0", "PUBLISH c second") == []
    nodes.holds_messages = False
    assert [reply[-1] for reply in heard(listener)] == [b"first", b"second"]
    assert heard(client) == [1, 1]


def test_a_reply_does_not_wait_for_ever_for_lost_messages(nodes):
    nodes.new_client(FOLLOWER).pipeline("SUBSCRIBE c")
    client, script = nodes.clients[FOLLOWER], "EVAL return(redis.call('publish','c','x')) 0"
    nodes.holds_messages = True
    assert client.pipeline(script) == []
    nodes.pass_ms(JOB_FENCE.near_ms)
    assert heard(client) == client.pipeline(script) == [1]
