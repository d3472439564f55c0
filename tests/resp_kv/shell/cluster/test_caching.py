"""What nodes tell each other for clients that keep copies, where something goes wrong."""

from types import SimpleNamespace

import pytest

from cluster.bus.wire import BadFrame, split_frame
from cluster.placement.keys import stored_key
from cluster.storage.changed_keys import EVERYTHING
from resp_kv.messages.channels import Channels
from resp_kv.messages.tracking import Tracker, Tracking
from resp_kv.shell.cluster.caching import Caching
from resp_kv.shell.cluster.relay import ALL, CACHED_KIND, COUNT_KIND, HEARD, Relay


class Client:
    id, resp = 1, 3

    def __init__(self):
        self.told = []

    def tell(self, message):
        self.told.append(message)

    tell_behind = tell


class Replica:
    watched, touched = False, []

    def watch(self, wanted):
        self.watched = wanted

    def take_touched(self):
        touched, self.touched = self.touched, []
        return touched


@pytest.fixture
def node():
    """One that talks to member 1; `sent` has (what "all" stands for, names) of each frame."""
    node = SimpleNamespace(sent=[], broken=False, replica=Replica(), client=Client())
    node.tracking = Tracking({1: node.client})

    def send(member, frame):
        _, letter, fields, whole, body = split_frame(frame)
        if letter == "B" and not node.broken:
            node.sent.append((whole, body))
        return not node.broken

    node.relay = Relay(Channels(), send)
    node.relay.heard(1, "B", COUNT_KIND, ALL, b"")
    node.caching = Caching(node.relay, SimpleNamespace(tracking=node.tracking, update=lambda: None),
                           SimpleNamespace(replica=node.replica))
    return node


def heard(node, kinds):
    node.relay.heard(1, "L", kinds, b"", b"")


def test_only_who_wants_to_hear_is_told(node):
    heard(node, 1)
    assert not node.replica.watched
    heard(node, CACHED_KIND)
    assert node.replica.watched
    node.replica.touched = [stored_key(0, b"a"), stored_key(1, b"a"), stored_key(0, b"bc")]
    node.caching.tell()
    assert node.sent == [(b"", b"\1\0\0\0a\2\0\0\0bc")]


def test_who_has_missed_something_is_told_that_all_has_changed(node):
    heard(node, CACHED_KIND)
    node.broken, node.replica.touched = True, [stored_key(0, b"a")]
    node.caching.tell()
    node.caching.tick()
    node.broken = False
    node.caching.tick()
    node.caching.tick()
    node.replica.touched = [EVERYTHING, stored_key(0, b"a")]
    node.caching.tell()
    assert node.sent == [(b"all", b"")] * 2


def test_a_connection_that_broke_may_have_swallowed_something(node):
    node.tracking.trackers[node.client] = Tracker()
    node.relay.forget(1)
    heard(node, 0)
    node.relay.heard(1, "L", CACHED_KIND | HEARD, b"", b"")
    node.relay.heard(1, "L", CACHED_KIND | HEARD, b"", b"")
    assert node.client.told == [b">2\r\n$10\r\ninvalidate\r\n_\r\n"] * 2


@pytest.mark.parametrize("body", [b"\1", b"\2\0\0\0a", b"\xff\xff\xff\xffabc", b"\1\0\0\0ab"])
def test_damaged_names(node, body):
    with pytest.raises(BadFrame):
        node.relay.heard(1, "B", CACHED_KIND, b"", body)
