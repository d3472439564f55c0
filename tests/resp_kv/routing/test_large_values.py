"""Large values between nodes: whatever is bounded by a count is bounded by bytes as well."""

import pytest

from cluster.atomic import write_limit
from resp_kv.routing.execute import forwarding
from tests.resp_kv.replicated import WAIT_SHARE, Client, Node, Replicated, parsed
from tests.resp_kv.rig import encode

MB = 1 << 20
WAIT_OUTPUT = 7                    # as dispatch/session.pxd has it


class PatientClient(Client):
    """Goes on where a large command has used up its share of the time."""

    def output(self, go=True):
        text = super().output(go)
        while go and self.connection.waiting in (WAIT_SHARE, WAIT_OUTPUT):
            self.connection.resume()
            text += super().output()
        return text


class RoomyNode(Node):
    """Nothing is flushed in these tests."""

    settings = {"max_pair_bytes": "16mb"}


class Measured(Replicated):
    """Notes the longest frame that was delivered."""

    node_class, longest_frame = RoomyNode, 0

    def deliver(self, source, target, frame):
        self.longest_frame = max(self.longest_frame, len(frame))
        super().deliver(source, target, frame)


@pytest.fixture
def nodes(tmp_path):
    made = Measured(tmp_path)
    made.clients = [PatientClient(made, node) for node in made.nodes]
    yield made
    made.close()


def test_the_replies_of_a_batch_do_not_add_up(nodes):
    client, value = nodes.clients[1], bytes(MB)
    client.run("HSET", "h", "f", value)
    replies = client.pipeline(*["HINCRBY h n 1", "HGET h f"] * 32)
    assert replies[0::2] == list(range(1, 33)) and replies[1::2] == [value] * 32
    assert nodes.longest_frame < 10 * MB


@pytest.mark.slow
def test_the_replies_of_several_clients_do_not_add_up(nodes):
    nodes.clients[0].run("RPUSH", "l", *[bytes([number]) * MB for number in range(20)])
    clients, nodes.longest_frame = [PatientClient(nodes, nodes[1]) for _ in range(20)], 0
    for client in clients:
        client.send("LPOP", "l", go=False)
    assert sorted(parsed(client.output())[0][0] for client in clients) == list(range(20))
    assert nodes.clients[2].run("EXISTS", "l") == 0


@pytest.mark.slow
def test_a_reply_may_be_longer_than_other_frames(nodes):
    value = bytes(14 * MB)
    nodes.clients[1].run("SET", "{a}", value)
    assert nodes.clients[1].run("EVAL", "return redis.call('STRLEN', KEYS[1])", 1, "{a}") == len(value)
    replies = nodes.clients[1].pipeline("MULTI", *["GET {a}"] * 5, "EXEC")
    assert replies[-1] == [value] * 5


@pytest.mark.parametrize("number", [0, 1])
def test_a_command_that_fits_no_frame_is_refused(nodes, number, monkeypatch):
    monkeypatch.setattr(write_limit, "BYTES_MAX", 4 * MB)
    monkeypatch.setattr(forwarding, "JOB_BYTES_MAX", 4 * MB)
    words = [word for key in range(5) for word in (f"{{a}}{key}", bytes(MB))]
    assert "at most 256 MB" in str(nodes.clients[number].run("MSET", *words))
    assert nodes.clients[number].run("EXISTS", *words[::2]) == 0


@pytest.mark.parametrize("words", [("GET", "k"), ("SET", "k", bytes(4 * MB))], ids=["GET", "SET"])
def test_few_large_values_of_a_pipeline_are_under_way(nodes, words):
    client = nodes.clients[0]
    client.run("SET", "k", bytes(4 * MB))
    nodes.hold(0, 1)
    nodes.hold(0, 2)
    client.raw(encode(*words) * 12)
    assert 1 <= nodes[0].coordinator.stats()["requests_under_way"] <= 8
    nodes.let_go()
    assert len(parsed(client.output())) == 12


def test_members_longer_than_a_key_of_the_engine(nodes):
    members = [bytes([number]) * 70_000 for number in range(3)]
    for score, member in enumerate(members):
        assert nodes.clients[score].run("ZADD", "z", score, member) == 1
    assert nodes.clients[1].run("ZREM", "z", members[1]) == 1
    assert nodes.clients[2].run("ZRANGE", "z", 0, -1) == members[::2]


@pytest.mark.parametrize(("number", "words"), [
    (0, ("SET", "k", bytes(12 * MB))), (1, ("SET", "k", bytes(12 * MB))), (1, ("RPUSH", "l", bytes(12 * MB))),
    (0, ("GET", "k"))], ids=["SET", "forwarded SET", "forwarded RPUSH", "GET"])
def test_a_large_value_gets_more_time_than_the_time_out(nodes, number, words):
    client = nodes.clients[number]
    client.run("SET", "k", bytes(12 * MB))
    for other in {0, 1, 2} - {number}:
        nodes.hold(number, other)
    assert client.send(*words) == b""
    for _ in range(25):
        nodes.pass_ms(100)
    nodes.let_go()
    assert client.output()[:1] in (b"+", b":", b"$")
