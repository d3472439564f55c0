"""Frames of a member that is out of its mind: the connection ends (BadFrame), the node and its data go on."""

import pytest

from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.placement.keys import hint_key, stored_key
from cluster.versions.state import EMPTY, State, put, to_record
from tests.cluster.nodes import START_MS, Nodes

KEY = stored_key(0, b"a")
NOW = START_MS << 16
DOT = {"hlc": NOW, "actor": 2}
HLC, ACTOR, _, _, STATE = to_record(put(State(), EMPTY, NOW, 3, b"1"))


@pytest.fixture
def nodes(tmp_path):
    made = Nodes(tmp_path, 3)
    made.write(0, b"a", b"right")
    yield made
    made.close()


def give(nodes, frame):
    """To node 0, as if from node 1."""
    try:
        nodes[0].coordinator.receive_bytes(1, 1, frame)
    finally:
        nodes.run()


def answered(nodes, frame):
    """The answer to a frame, split."""
    answers = []
    nodes[0].answer_frame = lambda link, answer: answers.append(answer)
    give(nodes, frame)
    return split_frame(answers[0])


@pytest.mark.parametrize("level", [0, 4, 99, 106, 65535])
def test_a_level_that_is_none(nodes, level):
    """Level 0 once led to a Need that was None: the end of the process."""
    _, kind, header, _, text = answered(nodes, frame_of(
        "F", stored_key(0, b"b"), b"1", level=level, timeout_ms=1000, **DOT))
    assert (kind, header["status"]) == ("O", 4) and text.startswith(b"ERR ")
    assert nodes.values(b"b") == [None] * 3


@pytest.mark.parametrize(("kind", "key"), [("M", b"\xff\xff"), ("N", b"")])
def test_a_frame_about_no_partition_that_names_a_plan_of_one(nodes, kind, key):
    """Its key was taken for a slot, and there are not so many."""
    with pytest.raises(BadFrame):
        give(nodes, frame_of(kind, key, b"x", since=1, **DOT))
    assert nodes.values(b"a") == [b"right"] * 3


def test_an_outcome_that_says_that_nothing_has_ended(nodes):
    """Its sink was told and let go, and once more when the write did end."""
    nodes.hold(1, 0)
    asked = nodes.write(1, b"b", b"1", run=False)
    with pytest.raises(BadFrame):
        nodes[1].coordinator.receive_bytes(0, 0, frame_of("O", request=2, hlc=NOW, status=0))
    assert not asked.done
    nodes.pass_ms(50)                                  # hedged: coordinated where it was written
    nodes.let_go()
    assert asked.times == 1 and asked.succeeded


NOT_KEYS = {
    "nothing": b"", "short": KEY[:5], "cut": KEY[:-1], "longer": KEY + b"x", "no slot": b"\x40" + KEY[1:],
    "of its own": hint_key(2, KEY), "another slot": bytes([KEY[0] ^ 1]) + KEY[1:],
    "another bucket": KEY[:2] + bytes([KEY[2] ^ 1]) + KEY[3:], "another key": KEY[:-1] + b"b",
    "too long": b"\0" * 70_000}


@pytest.mark.slow
@pytest.mark.parametrize("key", NOT_KEYS.values(), ids=NOT_KEYS)
@pytest.mark.parametrize("kind", "WFRXTK")
def test_keys_that_are_none(nodes, kind, key):
    before = nodes[0].engine.greatest_hlc
    frame = frame_of(kind, key, b"wrong", level=100, timeout_ms=1000, **DOT)
    if kind in "TK":
        frame = frame_of(kind, b"", frame_of("W", key, b"wrong", **DOT), level=1, **DOT)
    with pytest.raises(BadFrame):
        give(nodes, frame)
    assert nodes[0].engine.greatest_hlc == before and nodes.values(b"a") == [b"right"] * 3


@pytest.mark.parametrize(("kind", "body", "fields"), [
    ("W", b"x", {"hlc": 0, "actor": 2}), ("W", b"x", {**DOT, "flags": 1}),
    ("W", b"x", {"hlc": NOW, "actor": 3}),
    ("W", STATE, {"hlc": NOW + 1, "actor": 3}), ("W", STATE[:-1], {"hlc": HLC, "actor": ACTOR}),
    ("W", STATE + b"\0", {"hlc": HLC, "actor": ACTOR}), ("W", b"", {"hlc": HLC, "actor": ACTOR}),
    ("F", STATE, {"hlc": HLC, "actor": ACTOR, "level": 100}), ("V", b"x", {"hlc": NOW, "actor": 3}),
    ("V", b"", {"status": 9}), ("A", b"", {"status": 10}), ("O", b"", {"status": 9}), ("Y", b"", {}),
    ("Y", b"+OK\r\n", {"status": 1}), ("T", b"", {}), ("K", b"", {}), ("T", b"W", {}),
    ("T", frame_of("R", KEY), {}), ("D", b"", DOT), ("?", b"", {}), ("\0", b"", {}), ("P", b"", {})])
def test_parts_that_are_out_of_range(nodes, kind, body, fields):
    with pytest.raises(BadFrame):
        give(nodes, frame_of(kind, KEY if kind in "WFV" else b"", body, **fields))
    assert nodes.values(b"a") == [b"right"] * 3


def test_what_is_right_is_taken(nodes):
    """So that the tests above do not pass for another reason."""
    give(nodes, frame_of("W", stored_key(0, b"b"), b"1", hlc=NOW, actor=2))
    give(nodes, frame_of("W", stored_key(0, b"c"), STATE, hlc=HLC, actor=ACTOR))
    give(nodes, frame_of("T", b"", frame_of("W", stored_key(0, b"d"), b"2", hlc=NOW, actor=2), **DOT))
    assert [nodes.value(0, key) for key in (b"b", b"c", b"d")] == [b"1", b"1", b"2"]


def test_what_another_node_complains_of_is_one_short_line(nodes):
    nodes.hold(0, 1)
    nodes.hold(0, 2)
    asked = nodes.write(0, b"b", b"1", level=101)
    [request] = nodes[0].coordinator.requests.pending.values()
    for member in (1, 2):
        nodes[0].coordinator.receive_bytes(member, member, frame_of(
            "A", request=request.id, hlc=request.hlc, since=1, status=2,
            body=b"\xff\r\n-forged\x1b" + b"x" * 9000))
    assert "forged" in asked.text and asked.text.isprintable() and len(asked.text) < 1000
