"""Messages between the clients of three nodes, without connections: what each sends, the others hear."""

from contextlib import closing

import pytest

from cluster.bus.wire import BadFrame
from resp_kv.errors import CommandError
from resp_kv.member import relay as module
from resp_kv.member.interest import counts, outbox
from resp_kv.messages.channels import (
    INTEREST_KIND,
    PATTERN,
    PLAIN,
    REGISTER_KIND,
    REGISTERED_KIND,
    SHARD,
    SHARD_KIND,
)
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
    assert client.heard == [b"one", b"two"] and cluster.frames == [(0, 2, "B")] * 2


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
    cluster.relays[0].publish(b"news", b"kept")
    cluster.connect(1, 0)
    cluster.relays[0].publish(b"news", b"heard")
    assert client.heard == [b"kept", b"heard"]


def test_a_message_has_an_end(cluster, monkeypatch):
    monkeypatch.setattr(module, "MESSAGE_BYTES_MAX", 1 << 20)
    with pytest.raises(CommandError, match="at most 1 MB"):
        cluster.relays[0].publish(b"news", b"x" * (1 << 20))


def test_listeners_of_all_nodes_count(cluster):
    listeners = [cluster.listener(number) for number in (0, 1, 1)]
    cluster.listener(2, SHARD)
    cluster.relays[2].channels.subscribe(Client(), PATTERN, b"n*")
    found = [[relay.channels.count_elsewhere(kind, b"news") for relay in cluster.relays]
              for kind in (PLAIN, SHARD)]
    assert found == [[3, 2, 3], [1, 1, 0]]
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


def test_long_names_are_listed_in_pieces_over_a_connection_that_takes_one_at_a_time(cluster):
    names = [bytes([number]) * counts.FRAME_BYTES for number in range(4)]
    clients = [cluster.listener(1, name=name) for name in names]
    relay, room = cluster.relays[1], []

    def send_if_room(to, frame, send=relay.send):
        assert len(frame) < 2 * counts.FRAME_BYTES
        return (to != 0 or len(frame) < 1000 or (room and room.pop())) and send(to, frame)

    relay.send = send_if_room
    relay.channels.leave(clients[0])
    late = cluster.listener(1)
    cluster.relays[0].publish(b"news", b"meanwhile")
    for _ in names:
        room.append(True)
        cluster.tick(100)
    assert cluster.relays[0].channels.elsewhere.names(PLAIN) == {*names[1:], b"news"}
    assert late.heard == [b"meanwhile"]


def test_a_channel_for_each_request_leaves_nothing_behind(cluster):
    result = bytes(50_000)
    sender, receiver = cluster.relays[:2]
    for number in range(300):
        client = cluster.listener(1, name=b"reply%d" % number)
        receiver.counts.tell_changes()
        sender.publish(b"reply%d" % number, result)
        receiver.channels.leave(client)
        sender.publish(b"abandoned%d" % number, b"")
        assert client.heard == [result] and sender.outbox.kept_bytes <= 4 << 20
    cluster.tick(outbox.KEPT_MS + 1)
    assert not (sender.outbox.kept or sender.channels.elsewhere.holders[PLAIN] or receiver.counts.began_ms)
    assert not sender.outbox.unwanted


def test_a_new_connection_repeats_nothing_from_before_a_subscription(cluster):
    cluster.relays[0].publish(b"news", b"before")
    client = cluster.listener(1)
    cluster.relays[0].publish(b"news", b"once")
    cluster.disconnect(1, 0)
    cluster.connect(1, 0)
    cluster.tick(100)
    assert client.heard == [b"once"]


@pytest.mark.parametrize("body", [b"x", b"*3\r\n$1\r\nq\r\n$1\r\na\r\n$1\r\n1\r\n",
                                  b"*3\r\n$1\r\nc\r\n$1\r\na\r\n$2\r\n-1\r\n", b"*1\r\n$1\r\nc\r\n"])
@pytest.mark.parametrize("kind", [INTEREST_KIND, REGISTER_KIND, REGISTERED_KIND])
def test_damaged_counts(cluster, kind, body):
    with pytest.raises(BadFrame):
        cluster[0].member.receive(1, "B", {"flags": kind}, counts.ALL, body)
