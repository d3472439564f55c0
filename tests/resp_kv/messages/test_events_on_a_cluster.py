"""Events of keys where commands run at other nodes than their clients and listeners are connected to."""

import pytest

from cluster.bus.wire import split_frame
from resp_kv.messages.channels import PATTERN
from resp_kv.shell.cluster.relay import Relay
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


class Listener:
    resp, subscriptions = 2, None

    def __init__(self, number, told):
        self.tell = lambda text: told.append((number, text))


@pytest.fixture
def heard(nodes):
    """[(listener's node, message), ...]; each node has one, to everything."""
    told = []

    def send(sender, to, frame):
        _, kind, fields, channel, message = split_frame(frame)
        relays[to].heard(sender, kind, fields["flags"], channel, message)
        return True

    relays = [Relay(node.rig.node.channels, lambda to, frame, sender=node.number: send(sender, to, frame))
              for node in nodes]
    for node, relay in zip(nodes, relays, strict=True):
        node.rig.node.relay, relay.observers = relay, node.rig.node.observers
    for node, relay in zip(nodes, relays, strict=True):
        relay.tick(0, [other for other in range(3) if other != node.number])
        node.rig.node.channels.subscribe(Listener(node.number, told), PATTERN, b"*", lambda channel: True)
    return told


@pytest.mark.parametrize("number", range(3))
def test_one_node_was_asked_and_all_listeners_hear(nodes, heard, number):
    client = nodes.clients[number]
    assert client.run("CONFIG", "SET", "notify-keyspace-events", "E$lgx") == b"OK"
    for words, event in (("SET a 1", b":set"), ("INCR a", b":incrby"), ("LPUSH l x", b":lpush"),
                         ("DEL a", b":del")):
        heard.clear()
        nodes.clients[number - 1].run(*words.split())
        assert sorted(node for node, _ in heard) == [0, 1, 2], words
        assert all(event in text for _, text in heard)
    client.run("SET", "b", "1", "PX", "50")
    heard.clear()
    nodes.pass_ms(100)
    for node in nodes:
        node.rig.node.observers.tick()
    assert sorted(node for node, _ in heard) == [0, 1, 2] and b":expired" in heard[0][1]
    client.run("CONFIG", "SET", "notify-keyspace-events", "")
    heard.clear()
    client.run("SET", "a", "1")
    assert heard == []
