"""Entries carry patches of long values, and all replicas end with the same bytes. Node 0 is the leader."""

import random

import pytest
from google_crc32c import value as crc32c

from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.placement.keys import stored_key
from engine.entries.record import Record
from tests.resp_kv.faulty import FaultyNodes
from tests.resp_kv.routing.test_plain_writes_beside_the_log import warm_up

TEXT = random.Random(0).randbytes(9000)
KEY = stored_key(0, b"key")
CHANGES = [("APPEND", "key", "line"), ("SETRANGE", "key", 100, "x"), ("SETBIT", "key", 73_000, 1),
           ("EXPIRE", "key", 1000), ("PERSIST", "key")]


def made(folder, count=3):
    nodes = FaultyNodes(folder, count, range(count))
    warm_up(nodes, ("SET", "key", TEXT))
    return nodes


@pytest.fixture
def nodes(tmp_path):
    nodes = made(tmp_path)
    yield nodes
    nodes.close()


def costs(nodes, *commands):
    """Return the bytes that the commands send, and the most that one node logs for them."""
    sizes, before = [], [node.engine.written_position for node in nodes]
    nodes.lose_frames(lambda frame: sizes.append(len(frame.body)))
    nodes.ask(0, *commands)
    nodes.wait_ms(100)
    return sum(sizes), max(node.engine.written_position - at for node, at in zip(nodes, before, strict=True))


def stored(nodes):
    """Return the one value that all replicas have."""
    (value,) = {node.engine.get(KEY).value for node in nodes}
    return value


@pytest.mark.parametrize("command", CHANGES, ids=lambda command: command[0])
def test_a_small_change_sends_and_logs_little(nodes, command):
    assert max(costs(nodes, ("EXPIRE", "key", 500), command, command)) < len(TEXT) // 8
    assert len(stored(nodes)) >= len(TEXT)


def test_so_does_a_change_of_a_packed_collection(nodes):
    draw = random.Random(1)
    nodes.ask(0, ("RPUSH", "list", *[draw.randbytes(200) for _ in range(50)]))
    for _ in range(3):
        assert max(costs(nodes, ("RPUSH", "list", draw.randbytes(200)), "LPOP list")) < 2000


def test_five_replicas_get_and_log_patches(tmp_path):
    nodes = made(tmp_path, 5)
    sent, logged = costs(nodes, "APPEND key line")
    assert max(sent, logged) < len(TEXT) // 8 and TEXT + b"line" in stored(nodes)
    nodes.close()


def spoil(node):
    """Give the replica other bytes under the same dot."""
    record = node.engine.get(KEY)
    value = record.value.replace(TEXT[5000:5010], bytes(10))
    node.engine.put_record(Record(KEY, value, record.hlc, record.actor, record.deadline_ms,
                                  record.annotation + 1))


@pytest.mark.parametrize("spoilt", [[1], [1, 2]])
def test_a_follower_with_another_base_gets_the_whole_entry(nodes, spoilt):
    nodes.ask(0, "APPEND key first")
    for number in spoilt:
        spoil(nodes[number])
    assert costs(nodes, "APPEND key second")[0] > len(spoilt) * len(TEXT)
    assert TEXT + b"firstsecond" in stored(nodes)
    assert costs(nodes, "APPEND key third")[0] < len(TEXT) // 8


def test_a_follower_that_has_missed_a_patch_catches_up(nodes):
    nodes.lose_frames(lambda frame: frame.target == 2)
    nodes.ask(0, "APPEND key first")
    costs(nodes, "APPEND key second")
    assert TEXT + b"firstsecond" in stored(nodes)


def test_an_entry_that_is_only_in_a_patched_slot_outlasts_a_restart(nodes):
    nodes.lose_frames(lambda frame: frame.source == 0)
    nodes.begin(0, "APPEND key line")
    nodes.restart(0)
    (tail,) = [leader.log.tail() for leader in nodes[0].whole.logs.leaders.values() if leader.log.count]
    assert TEXT + b"line" in tail


def test_a_damaged_frame_is_refused_or_changes_nothing(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "a")
    nodes.begin(0, "APPEND key line")
    _, target, _, frame = nodes.lost[0]
    _, kind, header, key, body = split_frame(frame)
    draw, refused = random.Random(2), 0
    assert len(body) < 500
    for at in range(1, len(body)):
        try:
            nodes.arrive(0, target, frame_of(kind, key, body[:at], **header))
            nodes.run()
        except BadFrame:
            refused += 1
    for at in range(len(body) - 40, len(body)):
        try:
            flipped = body[:at] + bytes([body[at] ^ 1 << draw.randrange(8)]) + body[at + 1:]
            nodes.arrive(0, target, frame_of(kind, key, flipped, **header))
            nodes.run()
        except BadFrame:
            refused += 1
    value = nodes[target].engine.get(KEY).value
    assert refused > len(body) // 2 and (value == TEXT or TEXT + b"line" in value)


def test_a_stale_base_with_the_same_checksum_is_refused(nodes):
    """Any text that ends with its own CRC32C adds the same to the checksum of a value."""
    old, new = [text + crc32c(text).to_bytes(4, "little") for text in (TEXT[:4000], TEXT[4000:8000])]
    nodes.ask(0, ("SET", "key", old), "APPEND key a")
    nodes.wait_ms(100)
    nodes.lose_frames(lambda frame: frame.target == 2)
    nodes.ask(0, ("SETRANGE", "key", 0, new))
    costs(nodes, "APPEND key b")
    assert new + b"ab" in stored(nodes)
