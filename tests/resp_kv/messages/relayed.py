"""Three in-process nodes whose messages arrive after their other frames, and can be held back.

Node 0 leads. While `holds_messages` is set, the frames about clients stay in `messages`.
"""

import pytest

from cluster.placement.databases import numbers_of
from tests.resp_kv.replicated import ROUNDS_MAX, Replicated, parsed


class Relayed(Replicated):
    """Databases 0 to 8 are whole."""

    def __init__(self, folder, count=3, replicas=None):
        self.messages, self.holds_messages = [], False
        super().__init__(folder, count, replicas)
        for node in self.nodes:
            shown = node.rig.node
            for keyspace, number in zip(shown.keyspaces, numbers_of(range(9), 1), strict=False):
                keyspace.database = number

    def send(self, source, target, link, frame):
        if frame[8] not in b"BL":
            return super().send(source, target, link, frame)
        if (source, target) in self.cut or not self.nodes[source].coordinator.roster.is_alive(target):
            return False
        self.messages.append((source, target, frame))
        return True

    def run(self):
        for _ in range(ROUNDS_MAX):
            super().run()
            if self.holds_messages or not self.messages:
                return self
            super().deliver(*self.messages.pop(0))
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
