"""Reads that the node answers which coordinates the writes of their keys, for clients of another one."""

import struct

import pytest

from cluster.bus.wire import BadFrame, frame_of
from cluster.placement.keys import stored_key
from cluster.quorum.levels import QUORUM
from cluster.requests.request import Sink
from tests.cluster.nodes import Nodes, increment


class Curious(Sink):
    """What came of it: `value` as another node said, or `read` once it has to be read otherwise."""

    value = open = object()

    def __init__(self, nodes, number, key, timeout_ms=1000):
        self.asked = nodes[number].coordinator.consult(stored_key(0, key), QUORUM, timeout_ms, self)
        self.times, self.must_read = 0, False

    def took(self, value):
        self.value, self.times = value, self.times + 1

    def read(self):
        self.must_read, self.times = True, self.times + 1


@pytest.fixture
def nodes(tmp_path):
    nodes = Nodes(tmp_path, 4, replicas=[0, 1, 2])
    for key in (b"a", b"b"):
        nodes.write(0, key, key * 2)
    nodes.delivered.clear()
    yield nodes
    nodes.close()


def kinds(nodes):
    return [kind for _, _, kind in nodes.delivered if kind not in "lg"]


@pytest.mark.parametrize("at", [1, 3])
def test_one_frame_for_all_that_clients_ask_in_a_turn(nodes, at):
    asked = [Curious(nodes, at, key) for key in (b"a", b"none", b"b", b"a")]
    assert nodes.run() and all(one.asked for one in asked)
    assert [one.value for one in asked] == [b"aa", None, b"bb", b"aa"]
    assert kinds(nodes).count("p") == kinds(nodes).count("q") == 1


def test_where_the_lease_covers_a_key_nobody_else_is_asked(nodes):
    nodes.pass_ms(10)
    for _ in range(2):
        nodes.delivered.clear()
        one = Curious(nodes, 3, b"a")
        nodes.run()
        assert one.value == b"aa"
        nodes.pass_ms(125)
    assert kinds(nodes) == ["p", "q"]


def test_the_one_that_coordinates_asks_nobody(nodes):
    assert not Curious(nodes, 0, b"a").asked


def test_a_number_that_adds_up(nodes):
    assert nodes.command(0, increment(b"n"), b"n") == [(b"1", None)]
    one = Curious(nodes, 3, b"n")
    nodes.run()
    assert one.value == b"1"


def test_who_takes_long_is_not_waited_for(nodes):
    nodes.hold(3, 0)
    one, other = Curious(nodes, 3, b"a"), Curious(nodes, 3, b"b")
    nodes.run()
    assert one.times == other.times == 0
    for _ in range(5):
        nodes.pass_ms(10)
    assert one.must_read and other.must_read
    assert not Curious(nodes, 3, b"a").asked           # its partition rests
    nodes.let_go()
    assert one.times == other.times == 1
    nodes.pass_ms(100)
    one = Curious(nodes, 3, b"a")
    nodes.run()
    assert one.value == b"aa"


def test_who_is_lost_is_not_waited_for(nodes):
    nodes.hold(3, 0)
    one = Curious(nodes, 3, b"a")
    nodes.run()
    nodes.down(0)
    assert one.must_read and one.times == 1
    assert not nodes[3].coordinator.requests.pending


def test_who_cannot_reach_enough_replicas_does_not_answer(nodes):
    nodes.down(1, 2, seen_by=[0])
    one = Curious(nodes, 3, b"none")
    nodes.run()
    for _ in range(120):
        nodes.pass_ms(10)
    assert one.must_read and one.times == 1


def test_a_value_of_ten_kilobytes_many_times(nodes):
    nodes.write(0, b"large", b"x" * 10_000)
    asked = [Curious(nodes, 3, b"large") for _ in range(2000)]
    nodes.run()
    assert all(one.times == 1 and one.value == b"x" * 10_000 for one in asked)


def test_values_that_are_too_much_for_a_frame(nodes):
    nodes.write(0, b"huge", b"x" * 1_000_000)
    asked = [Curious(nodes, 3, b"huge") for _ in range(20)]
    nodes.run()
    assert [one.must_read for one in asked] == [False] * 9 + [True] * 11


AA = b"+" + bytes(32) + b"aa"              # the value aa, with an empty version


def part(text):
    return struct.pack("<I", len(text)) + text


@pytest.mark.parametrize("body", [
    b"abc", part(b""), part(b"no key"), part(stored_key(0, b"a"))[:-1], struct.pack("<I", 0xFFFFFFFF) + b"a"])
def test_questions_that_are_none(nodes, body):
    with pytest.raises(BadFrame):
        nodes[0].coordinator.receive_bytes(3, 3, frame_of("p", body=body, level=QUORUM, timeout_ms=100))


def test_a_level_that_is_none(nodes):
    answers = []
    nodes[0].answer_frame = lambda link, answer: answers.append(answer)
    nodes[0].coordinator.receive_bytes(3, 3, frame_of("p", body=part(stored_key(0, b"a")), level=77))
    assert answers[0].endswith(b"$4\r\n\0\0\0\0\r\n")


@pytest.mark.parametrize("body", [
    part(AA), part(AA) + b"\xff", b"\xff" * 9, part(AA) + part(b"+aa")])
def test_answers_that_are_too_short(nodes, body):
    """Whoever is left over is read otherwise, and nobody waits for ever."""
    nodes.hold(3, 0)
    one, other = Curious(nodes, 3, b"a"), Curious(nodes, 3, b"b")
    nodes.run()
    [number] = nodes[3].coordinator.requests.pending
    with pytest.raises(BadFrame):
        nodes[3].coordinator.receive_bytes(0, 0, frame_of("q", body=body, request=number))
    assert one.times == other.times == 1 and other.must_read


def test_a_value_on_the_disk_there_is_read_otherwise(nodes):
    """It holds up nobody who asks for others, and its partition does not rest."""
    nodes.hold(3, 0)
    one, other = Curious(nodes, 3, b"a"), Curious(nodes, 3, b"b")
    nodes.run()
    [number] = nodes[3].coordinator.requests.pending
    nodes[3].coordinator.receive_bytes(
        0, 0, frame_of("q", body=part(b"d") + part(b"+" + bytes(32) + b"bb"), request=number))
    assert one.must_read and other.value == b"bb"
    assert Curious(nodes, 3, b"a").asked


def test_a_node_that_shares_the_lease_asks_once_for_each_key(tmp_path):
    nodes = Nodes(tmp_path, 3)
    nodes.write(0, b"a", b"aa")
    for _ in range(4):
        for _ in range(60):
            nodes.read(1, b"much")
        nodes.pass_ms(125)
    nodes.delivered.clear()
    one = Curious(nodes, 1, b"a")
    nodes.run()
    assert one.value == b"aa" and "p" in kinds(nodes)
    nodes.delivered.clear()
    assert nodes.read(1, b"a").request.value == b"aa" and not kinds(nodes)
    nodes.close()
