"""One node and three nodes behind the same few methods, for tests that hold on both."""

import pytest

from cluster.errors import NeedsDisk
from resp_kv.shell.storage.field_purger import FieldPurger
from tests.resp_kv.replicated import Replicated
from tests.resp_kv.rig import ReplyError, Rig

STEPS_MAX = 10_000


class Server:
    def __call__(self, line, *words):
        """The reply to the words of `line` and further ones; an error as its text."""
        reply = self.client.run(*line.split(), *words)
        return str(reply) if isinstance(reply, ReplyError) else reply

    @property
    def now_ms(self):
        return self.node.now_ms

    def purge(self):
        """Do what a server does in the background, until nothing is due; return the number of steps."""
        for steps in range(STEPS_MAX):
            if not self.purge_step():
                return steps
        raise AssertionError("purging never ends")


class OneNode(Server):
    def __init__(self, folder, **directives):
        self.rig = Rig(folder, **directives)
        self.client, self.node, self.purger = self.rig.client, self.rig.node, FieldPurger(self.rig.node)
        self.advance, self.new_client, self.close = self.rig.advance, self.rig.new_client, self.rig.close

    def purge_step(self):
        try:
            return self.purger.step()
        except NeedsDisk:
            self.rig.store.load()
            return True


class ThreeNodes(Server):
    """Its client is connected to node 1, and node 0 coordinates."""

    def __init__(self, folder):
        self.nodes = Replicated(folder)
        self.client, self.node = self.nodes.clients[1], self.nodes[0].rig.node
        self.purgers = [FieldPurger(node.rig.node) for node in self.nodes]
        self.close = self.nodes.close

    def advance(self, ms):
        for node in self.nodes:
            node.rig.run_steps()
        self.nodes.pass_ms(ms)

    def new_client(self):
        return self.nodes.new_client(0)

    def purge_step(self):
        has_more = [purger.step() for purger in self.purgers]
        self.nodes.run()
        return any(has_more)


@pytest.fixture(params=[OneNode, ThreeNodes])
def server(request, tmp_path):
    made = request.param(tmp_path)
    yield made
    made.close()


def numbered(count, start=0):
    return [b"f%d" % number for number in range(start, start + count)]


def fill(server, key, fields, *options):
    """HSETEX with each field's name for its value."""
    for at in range(0, len(fields), 200):
        some = fields[at:at + 200]
        assert server(f"HSETEX {key}", *options, "FIELDS", len(some), *[
            word for field in some for word in (field, field)]) == 1


def scanned(server, key):
    cursor, found = b"0", {}
    while True:
        cursor, words = server(f"HSCAN {key}", cursor, "COUNT", 50)
        found.update(zip(words[::2], words[1::2], strict=True))
        if cursor == b"0":
            return found


def pairs(words):
    return dict(zip(words[::2], words[1::2], strict=True))
