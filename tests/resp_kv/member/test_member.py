"""How protocols get their messages, and what they keep when one connection replaces another."""

import re

import pytest

from resp_kv.member.protocol import PeerProtocol
from resp_kv.messages.channels import CLAIM_KIND
from tests.resp_kv.messages.relayed import heard, nodes
from tests.tidy.test_arrows import ROOT

__all__ = ["nodes"]

UNUSED_KIND = 127


class Recorder(PeerProtocol):
    def __init__(self, kind):
        self.kind, self.received = kind, []

    def messages(self):
        return {self.kind: lambda *message: self.received.append(message)}

    def calls(self):
        return {b"NOTE": lambda *call: self.received.append(call)}


def test_a_kind_is_ignored_until_a_protocol_registers_it(nodes):
    def send(body):
        nodes[0].member.relay.send_one(1, UNUSED_KIND, b"key", body)
        nodes[0].member.calls.notify(1, [b"NOTE", body])
        nodes.run()

    send(b"early")
    recorder = nodes[1].member.register(Recorder(UNUSED_KIND))
    send(b"late")
    assert recorder.received == [(0, b"key", b"late"), (0, [b"late"])]


def test_a_kind_has_one_protocol(nodes):
    with pytest.raises(AssertionError, match="two protocols"):
        nodes[0].member.register(Recorder(CLAIM_KIND))


def test_the_servers_links_hand_over_just_the_registered_frames(nodes):
    source = (ROOT / "resp_kv/shell/sockets/link.pyx").read_text()
    function = source.partition("bint is_about_clients")[2].partition("\ncdef")[0]
    assert set(re.findall(r"kind == b'(.)'", function)) == set(nodes[0].member.handlers)


def test_an_old_connection_that_ends_late_takes_nothing_along(nodes):
    """After a cut, the old connection may stay open at this end until the new one has long greeted."""
    listener, monitor = nodes.new_client(1), nodes.new_client(1)
    listener.run("SUBSCRIBE", "c")
    monitor.run("MONITOR")
    nodes.connect(1, 0)
    nodes.run()
    nodes[0].member.on_incoming_down(1, was_last=False)
    assert nodes.clients[0].run("PUBLISH", "c", "x") == 1
    assert heard(listener) == [[b"message", b"c", b"x"]]
    assert 1 in nodes[0].rig.node.observers.monitored_elsewhere
    assert 1 in nodes[0].router.redirects.masters.claims


def test_a_second_connection_means_that_the_first_may_have_lost_an_invalidation(nodes):
    client = nodes.new_client(0)
    client.pipeline("HELLO 3", "CLIENT TRACKING ON", "GET k")
    nodes.settle()
    heard(client)
    nodes[0].member.on_incoming_up(1, is_only=False)
    assert heard(client) == [[b"invalidate", None]]


def test_a_greeting_brings_the_tls_port(nodes):
    nodes[1].rig.node.node_id = nodes.document.members[1].node_id
    nodes[1].member.tls_ports.own_port = 6380
    nodes.connect(1, 0)
    nodes.run()
    assert [line.tls_port for line in nodes[0].rig.node.cluster.lines()] == [0, 6380, 0]
