"""Whoever gets the reply of a script or transaction has had its messages published, once. Node 0 leads."""

import pytest

from cluster.bus.wire import BadFrame
from cluster.placement.keys import slot_of
from cluster.placement.partitions import partition_of
from resp_kv.messages.channels import BUNDLE_KIND, COPY_KIND
from tests.resp_kv.faulty import FaultyNodes, parsed
from tests.resp_kv.routing.test_exactly_once import freeze, warm_up

SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', 'c', ARGV[1])"
LONG_SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', 'c', string.rep('x', ARGV[1]))"
COMMANDS = {
    "script": ([("EVAL", SCRIPT, 1, "n", "a")], 4, [b"a"]),
    "transaction": (["MULTI", "PUBLISH c a", "INCR n", "SPUBLISH s b", "PUBLISH c c", "EXEC"], [4, 2, 4, 4],
                    [b"a", b"b", b"c"]),
}
# Which frames are lost before the leader fails.
MOMENTS = {
    "before the entry leaves": lambda frame: frame.source == 0,
    "when one follower has it": lambda frame: frame.source == 0 and (frame.kind, frame.target) != ("a", 2),
    "before messages and reply": lambda frame: frame.source == 0 and frame.kind in "BY",
    "when one node has them": lambda frame: frame.source == 0 and frame.kind in "BY" and frame.target != 2,
    "before the reply": lambda frame: frame.source == 0 and frame.kind == "Y",
    "before the messages": lambda frame: frame.source == 0 and frame.kind == "B",
    "when one node lacks them": lambda frame: frame[:3] == (0, 3, "B"),
}


class Listening(FaultyNodes):
    """Each node has a subscriber. The frames about clients meet the same faults as all others."""

    def __init__(self, folder, count=4, replicas=range(3), partitions=1):
        super().__init__(folder, count, replicas)
        self.use_whole_database(partitions)
        self.listeners = [self.new_client(number) for number in range(count)]
        for listener in self.listeners:
            assert len(listener.pipeline("SUBSCRIBE c __keyevent@1__:incrby", "SSUBSCRIBE s")) == 3

    def heard(self):
        """Return the messages that each subscriber has got since the last call."""
        return [[reply[-1] for reply in parsed(listener.output())] for listener in self.listeners]


@pytest.fixture
def nodes(tmp_path):
    made = Listening(tmp_path)
    yield made
    made.close()


def kill(nodes):
    others = range(1, len(nodes.nodes))
    nodes.split([0], others)
    nodes.lose_frames()
    for number in others:
        nodes.disconnect(0, number)


def come_back(nodes):
    nodes.heal()
    nodes.deliver_late(nodes.lost)
    nodes.wait_ms(2000)


@pytest.mark.parametrize("name, database, fail", [
    ("script", 0, kill), ("script", 1, freeze), ("transaction", 1, kill), ("transaction", 0, freeze)])
@pytest.mark.parametrize("moment", MOMENTS)
def test_they_arrive_once_and_before_the_next_publish(nodes, name, database, fail, moment):
    commands, reply, messages = COMMANDS[name]
    warm_up(nodes, database)
    nodes.lose_frames(MOMENTS[moment])
    pending = nodes.begin(1, f"SELECT {database}", *commands, "PUBLISH c next")
    fail(nodes)
    nodes.finish(pending)
    if moment != "before the entry leaves":            # which runs again, and counts one subscriber less
        assert parsed(pending.output)[-2] == reply
    nodes.wait_ms(250)
    at_leader, *at_others = nodes.heard()
    assert at_others == [[*messages, b"next"]] * 3
    come_back(nodes)
    late, *at_others = nodes.heard()
    assert at_others == [[]] * 3 and len(set(at_leader + late)) == len(at_leader + late)
    assert nodes.ask(2, f"SELECT {database}", "GET n") == b"2"


def test_nothing_is_published_of_a_transaction_that_is_not_committed(nodes):
    warm_up(nodes, 1)
    nodes.lose_frames(MOMENTS["before the entry leaves"])
    pending = nodes.begin(3, "SELECT 1", "MULTI", "INCR n", "PUBLISH c never", "EXEC")
    nodes.split([0, 3], [1, 2])
    assert nodes.ask(2, "SELECT 1", "INCRBY n 10") == 11
    assert str(nodes.finish(pending)).startswith(("TIMEOUT", "NOQUORUM"))
    come_back(nodes)
    assert nodes.heard() == [[]] * 4 and nodes.ask(3, "SELECT 1", "GET n") == b"11"


def test_the_next_leader_does_not_overtake_the_messages_from_a_receipt(nodes):
    warm_up(nodes, 1)
    nodes.lose_frames(MOMENTS["before messages and reply"])
    client = nodes.new_client(3)
    pending = nodes.begin(client, "SELECT 1", ("EVAL", SCRIPT, 1, "n", "first"))
    kill(nodes)
    nodes.lose_frames(lambda frame: frame[:3] == (3, 2, "B"))
    nodes.wait_until(lambda: nodes.lost[-1][:2] == (3, 2))
    assert not pending.is_done()
    nodes.lose_frames()
    nodes.deliver_late([frame for frame in nodes.lost if frame[0] == 3])
    assert pending.is_done() and nodes.heard()[2] == [b"first"]


def test_a_slow_connection_from_the_leader_keeps_the_order_of_commits_and_of_each_client(nodes):
    warm_up(nodes, 1)
    nodes.lose_frames(MOMENTS["when one node lacks them"])
    for number, text in (0, "a"), (2, "b"), (1, "c"):
        nodes.ask(number, "SELECT 1", ("EVAL", SCRIPT, 1, "n", text))
    nodes.ask(1, "PUBLISH c d")
    nodes.deliver_late(nodes.lost)
    assert nodes.heard() == [[b"a", b"b", b"c", b"d"]] * 4
    assert not any(node.member.relay.arrivals.seen or node.member.relay.arrivals.queues for node in nodes)


def test_a_copy_waits_for_no_bundle_that_the_leader_has_not_sent(nodes):
    """The connection is back, and the leader has not yet heard that node 3 has subscribers."""
    warm_up(nodes, 1)
    nodes.disconnect(3, 0)
    nodes.ask(1, "SELECT 1", ("EVAL", SCRIPT, 1, "n", "a"), "PUBLISH c b")
    nodes.connect(3, 0)
    nodes.run()
    nodes.ask(1, "SELECT 1", ("EVAL", SCRIPT, 1, "n", "c"))
    assert nodes.heard() == [[b"a", b"b", b"c"]] * 4


@pytest.mark.parametrize("number", range(3))
def test_no_name_stays_at_a_node_whose_last_subscriber_has_just_left(nodes, number):
    warm_up(nodes, 1)
    nodes.listeners[number].pipeline("UNSUBSCRIBE", "SUNSUBSCRIBE")
    nodes.ask(1, "SELECT 1", ("EVAL", SCRIPT, 1, "n", "a"))
    assert not any(node.member.relay.arrivals.seen for node in nodes)


def test_its_keyspace_events_come_along(nodes):
    warm_up(nodes, 1)
    nodes.ask(1, "CONFIG SET notify-keyspace-events E$")
    nodes.lose_frames(MOMENTS["when one node has them"])
    pending = nodes.begin(1, "SELECT 1", *COMMANDS["transaction"][0])
    kill(nodes)
    nodes.finish(pending)
    assert nodes.heard() == [[b"a", b"n", b"b", b"c"]] * 4


@pytest.mark.parametrize("size, is_kept", [(3 << 20, True), (9 << 20, False)])
def test_a_client_gets_no_reply_if_its_messages_were_too_long_to_be_kept(nodes, size, is_kept):
    warm_up(nodes, 1)
    commands = "SELECT 1", "KV.CONSISTENCY READ QUORUM WRITE QUORUM", ("EVAL", LONG_SCRIPT, 1, "n", size)
    assert nodes.ask(1, *commands) == 4 and nodes.heard() == [[b"x" * size]] * 4
    for node in nodes:
        node.engine.flush()                # or their small memtables take no more
    nodes.lose_frames(MOMENTS["before messages and reply"])
    pending = nodes.begin(1, *commands)
    kill(nodes)
    reply = nodes.finish(pending)
    assert reply == 4 if is_kept else "too long to be kept" in str(reply)
    assert nodes.heard()[1:] == [[b"x" * size] * is_kept] * 3


@pytest.mark.sampled
@pytest.mark.parametrize("moment", MOMENTS)
@pytest.mark.parametrize("asked", [1, 2])
def test_a_batch_that_spans_partitions_publishes_once(tmp_path, moment, asked):
    keys = list({partition_of(slot_of(key.encode()), 4): key for key in map(str, range(20))}.values())
    nodes = Listening(tmp_path, 4, [[0, 1, 2]] * 4, partitions=4)
    warm_up(nodes, keys=keys)
    nodes.lose_frames(MOMENTS[moment])
    sent, clients = len(nodes.delivered), [nodes.new_client(asked) for _ in range(5)]
    for client, key, text in zip(clients, [*keys, keys[0]], "abcde", strict=True):
        client.send("EVAL", SCRIPT, 1, key, text, go=False)
    assert nodes.run().delivered[sent:].count((asked, 0, "X")) == 1
    kill(nodes)
    nodes.wait_ms(2000)
    assert all(client.output().startswith(b":") for client in clients)
    come_back(nodes)
    for messages in nodes.heard()[1:]:
        assert sorted(messages) == [b"a", b"b", b"c", b"d", b"e"]
        assert messages.index(b"a") < messages.index(b"e")
    nodes.close()


@pytest.mark.parametrize("kind", [BUNDLE_KIND, COPY_KIND])
@pytest.mark.parametrize("key, body", [
    (b"n", b""), (b"name", b"*3\r\n$1\r\n1\r\n"), (b"name", b"*1\r\n$1\r\n1\r\n"),
    (b"name", b"*3\r\n$2\r\n68\r\n$0\r\n\r\n$1\r\n1\r\n")])
def test_a_damaged_bundle_is_refused(nodes, kind, key, body):
    with pytest.raises(BadFrame):
        nodes[1].member.receive(0, "B", {"flags": kind}, key, body)
    assert not nodes[1].member.relay.arrivals.queues
