"""Messages between the clients of three nodes, without connections: what each sends, the others hear."""

from contextlib import closing

import pytest

from cluster.bus.wire import BadFrame
from resp_kv.errors import CommandError
from resp_kv.member import relay as module
from resp_kv.member.relay import COUNT_KIND, SHARD_KIND
from resp_kv.messages.channels import PATTERN, PLAIN, SHARD
from tests.resp_kv.member.immediate import Immediate


class Client:
    resp, subscriptions = 2, None

    def __init__(self):
        self.heard = []

    def tell_behind(self, message):
        self.heard.append(message.split(b"\r\n")[-2])


class Cluster(Immediate):
    def __init__(self, folder):
        super().__init__(folder)
        self.frames, self.relays = self.delivered, [node.member.relay for node in self.nodes]

    def tick(self, after_ms):
        self.pass_ms(after_ms)
        self.frames.clear()

    def listener(self, number, kind=PLAIN, name=b"news"):
        client = Client()
        self.relays[number].channels.subscribe(client, kind, name)
        return client


@pytest.fixture
def cluster(tmp_path):
    with closing(Cluster(tmp_path)) as made:
        yield made


def test_only_nodes_with_listeners_get_messages(cluster):
    cluster.relays[0].publish(b"news", b"to nobody")
    assert cluster.frames == []
    client = cluster.listener(2)
    cluster.frames.clear()
    for text in (b"one", b"two"):
        cluster.relays[0].publish(b"news", text)
    cluster.relays[0].publish(b"other", b"x")
    cluster.relays[0].publish(b"news", b"x", SHARD_KIND)
    assert client.heard == [b"one", b"two"] and cluster.frames == [(0, 2, "B")] * 3


def test_shard_channels_are_apart(cluster):
    plain, shard = cluster.listener(1), cluster.listener(1, SHARD)
    cluster.relays[2].publish(b"news", b"x", SHARD_KIND)
    assert (plain.heard, shard.heard) == ([], [b"x"])


def test_a_node_without_listeners_is_left_alone_after_a_while(cluster):
    client = cluster.listener(1)
    cluster.relays[1].channels.leave(client)
    cluster.tick(module.REPEAT_MS)
    cluster.relays[0].publish(b"news", b"x")
    assert cluster.frames == []


def test_who_comes_later_is_told(cluster):
    client = cluster.listener(1)
    cluster.disconnect(1, 0)
    cluster.relays[0].publish(b"news", b"missed")
    cluster.connect(1, 0)
    cluster.relays[0].publish(b"news", b"heard")
    assert client.heard == [b"heard"]


def test_a_message_has_an_end(cluster, monkeypatch):
    monkeypatch.setattr(module, "MESSAGE_BYTES_MAX", 1 << 20)
    with pytest.raises(CommandError, match="at most 1 MB"):
        cluster.relays[0].publish(b"news", b"x" * (1 << 20))


def test_listeners_of_all_nodes_count(cluster):
    listeners = [cluster.listener(number) for number in (0, 1, 1)]
    cluster.listener(2, SHARD)
    cluster.relays[2].channels.subscribe(Client(), PATTERN, b"n*", lambda channel: True)
    counts = [[relay.channels.count_elsewhere(kind, b"news") for relay in cluster.relays]
              for kind in (PLAIN, SHARD)]
    assert counts == [[3, 2, 3], [1, 1, 0]]
    cluster.relays[1].channels.leave(listeners[1])
    assert cluster.relays[0].channels.elsewhere.count(PLAIN, b"news") == 1
    cluster.disconnect(1, 0)
    assert cluster.relays[0].channels.elsewhere.count(PLAIN, b"news") == 0
    cluster.connect(1, 0)
    assert cluster.relays[0].channels.elsewhere.names(PLAIN) == {b"news"}


def test_counts_that_were_dropped_are_told_again(cluster):
    relay = cluster.relays[1]
    send, relay.send = relay.send, lambda to, frame: False
    for _ in range(2):
        cluster.listener(1)
    assert cluster.relays[0].channels.elsewhere.count(PLAIN, b"news") == 0
    relay.send = send
    cluster.tick(100)
    assert [cluster.relays[to].channels.elsewhere.count(PLAIN, b"news") for to in (0, 2)] == [2, 2]


@pytest.mark.parametrize("body", [b"x", b"*3\r\n$1\r\nq\r\n$1\r\na\r\n$1\r\n1\r\n",
                                  b"*3\r\n$1\r\nc\r\n$1\r\na\r\n$2\r\n-1\r\n", b"*1\r\n$1\r\nc\r\n"])
def test_damaged_counts(cluster, body):
    with pytest.raises(BadFrame):
        cluster[0].member.receive(1, "B", {"flags": COUNT_KIND}, b"", body)
