"""Three in-process nodes that also relay messages, over the same network as their other frames.

Node 0 leads. While `holds_messages` is set, the frames about clients stay in `messages`.
"""

from functools import partial

import pytest

from cluster.bus.wire import split_frame
from cluster.placement.databases import numbers_of
from resp_kv.shell.cluster.caching import Caching
from resp_kv.shell.cluster.peer_calls import PeerCalls
from resp_kv.shell.cluster.relay import Relay
from resp_kv.shell.expiry.votes import ExpiryVotes
from tests.resp_kv.replicated import ROUNDS_MAX, Replicated, parsed


class Relayed(Replicated):
    """Databases 0 to 8 are whole."""

    def __init__(self, folder):
        super().__init__(folder)
        self.messages, self.holds_messages = [], False
        for node in self.nodes:
            shown = node.rig.node
            for keyspace, number in zip(shown.keyspaces, numbers_of(range(9), 1), strict=False):
                keyspace.database = number
            shown.host.call_later = node.set_timer
            shown.relay = relay = Relay(shown.channels, partial(self.send_message, node.number))
            relay.observers = shown.observers
            Caching(relay, shown.observers, node.coordinator)
            PeerCalls(shown, relay, node.coordinator.roster.is_alive)
            ExpiryVotes(relay, shown.observers, node.coordinator)
        for node in self.nodes:
            node.rig.node.relay.tick(0, [other for other in range(3) if other != node.number])
        self.run()

    def send_message(self, source, target, frame):
        if (source, target) in self.cut or not self.nodes[source].coordinator.roster.is_alive(target):
            return False
        self.messages.append((source, target, frame))
        return True

    def tell(self):
        """End a batch of commands as the driver does."""
        for node in self.nodes:
            if node.coordinator.replica.touched:
                node.rig.node.relay.caching.tell()
            if node.rig.node.traffic.told:
                node.rig.node.observers.end_batch()
        return super().tell()

    def run(self):
        for _ in range(ROUNDS_MAX):
            super().run()
            if self.holds_messages or not self.messages:
                return self
            source, target, frame = self.messages.pop(0)
            _, kind, fields, key, body = split_frame(frame)
            self.nodes[target].rig.node.relay.heard(source, kind, fields["flags"], key, body)
        raise AssertionError("it never ends")

    def settle(self):
        """Let all timers fire that could still tell a client something."""
        for _ in range(4):
            self.pass_ms(250)


def heard(client):
    """Return what a client has been sent since it last looked."""
    return parsed(client.output())


@pytest.fixture
def nodes(tmp_path):
    made = Relayed(tmp_path)
    yield made
    made.close()
