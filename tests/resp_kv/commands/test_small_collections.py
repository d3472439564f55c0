"""Small collections are changed in their bytes (versions/packed.pyx): these are the ones that the general way
of writing them gives, whatever was done."""

import random

import pytest

from cluster.versions.head import decode_head, head_record

NAMES = [b"", b"a", b"ab", b"b" * 70, b"\0", b"long" * 40]
COMMANDS = {
    "hash": lambda draw: draw([["HSET", "k", draw(NAMES), draw(NAMES)], ["HDEL", "k", draw(NAMES), "a"],
                               ["HSET", "k", draw(NAMES), 1, draw(NAMES), 2], ["HINCRBY", "k", "n", 3]]),
    "set": lambda draw: draw([["SADD", "k", draw(NAMES), draw(NAMES)], ["SREM", "k", draw(NAMES)],
                              ["SPOP", "k"]]),
    "zset": lambda draw: draw([["ZADD", "k", draw(range(9)), draw(NAMES)], ["ZREM", "k", draw(NAMES)],
                               ["ZINCRBY", "k", 1, draw(NAMES)], ["ZPOPMIN", "k"]]),
    "list": lambda draw: draw([["RPUSH", "k", draw(NAMES)], ["LPUSH", "k", draw(NAMES), 5], ["LPOP", "k"],
                               ["LSET", "k", 0, draw(NAMES)], ["LREM", "k", 0, draw(NAMES)]]),
    "stream": lambda draw: draw([["XADD", "k", "*", "f", draw(NAMES)], ["XGROUP", "DESTROY", "k", "a"],
                                 ["XTRIM", "k", "MAXLEN", draw(range(3))],
                                 ["XGROUP", "CREATE", "k", draw(NAMES[1:]), 0]]),
}
ANY = [["EXPIRE", "k", 100], ["PERSIST", "k"], ["PEXPIRE", "k", 5000], ["TTL", "k"]]


@pytest.mark.parametrize("kind", COMMANDS)
def test_their_bytes_are_those_that_are_written_from_scratch(rig, kind):
    draw = random.Random(kind).choice
    keyspace, packed = rig.node.keyspaces[0], 0
    for _ in range(1500):
        rig.run(*(draw(ANY) if draw(range(5)) == 0 else COMMANDS[kind](draw)))
        rig.advance(draw([0, 1]))
        record = keyspace.record(b"k")
        if record is None:
            continue
        head = decode_head(record.hlc, record.actor, record.stored_head)
        hlc, actor, deadline_ms, tombstone, value = head_record(head)
        assert (value, deadline_ms, tombstone) == (record.stored_head, record.deadline_ms, False)
        packed += not head.spread
        if head.spread:
            rig.run("DEL", "k")
    assert packed > 500


def test_a_single_long_field_stays_in_the_head(rig):
    rig.node.keyspaces[0].shared.pair_bytes_max = 100_000
    for size in (20_000, 30_000, 10):
        rig.run("HSET", "k", "f", "v" * size)
        assert size < len(rig.node.keyspaces[0].record(b"k").stored_head) < size + 40
        assert rig.run("HGETALL", "k") == [b"f", b"v" * size]


def test_the_number_of_items_may_change_its_length(rig):
    rig.node.keyspaces[0].shared.packed_items_max = 200
    members = set()
    for command, numbers in [*(("SADD", range(at, at + 50)) for at in (0, 50, 100)), ("SREM", range(20, 60))]:
        rig.run(command, "k", *numbers)
        members ^= {b"%d" % number for number in numbers}
        record = rig.node.keyspaces[0].record(b"k")
        assert set(decode_head(record.hlc, record.actor, record.stored_head).parts[ord("s")]) == members
