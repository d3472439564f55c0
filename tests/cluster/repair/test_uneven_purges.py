"""Each replica purges in its own time, so one that has forgotten a key may create it again."""

from contextlib import closing
from pathlib import Path

import pytest

from cluster.repair.format import MARK, QUESTION, decode_message
from tests.cluster.repair.test_old_backups import compact, prove, read_everywhere
from tests.resp_kv.faulty import FaultyNodes, nodes

__all__ = ["nodes"]


@pytest.mark.parametrize("unpurged, misses", [(0, True), (1, True), (2, True), (2, False)])
@pytest.mark.parametrize("expired, creating, reading, expected", [
    ("SADD k a", "SADD k b", "SMEMBERS k", [b"b"]),
    ("HSET k a 1", "HSET k b 2", "HGETALL k", [b"b", b"2"]),
    ("ZADD k 1 a", "ZADD k 2 b", "ZRANGE k 0 -1", [b"b"]),
    ("RPUSH k a", "RPUSH k b", "LRANGE k 0 -1", [b"b"]),
    ("INCRBY k 100", "INCR k", "GET k", b"1"),
], ids=["set", "hash", "sorted set", "list", "counter"])
def test_a_new_key_gets_nothing_of_an_expired_one(
        nodes: FaultyNodes, expired: str, creating: str, reading: str, expected: object, unpurged: int,
        misses: bool) -> None:
    others = [number for number in range(3) if number != unpurged]
    nodes.ask(0, expired, "EXPIRE k 1")
    nodes.restart(0)                       # it writes as another actor from now on
    prove(nodes)
    for number in others:
        compact(nodes[number])
    if misses:
        nodes.split(others, [unpurged])
    nodes.ask(others[0], "MULTI", creating, "EXPIRE k 9000", "EXEC")
    nodes.heal()
    assert [nodes.ask(number, reading) for number in range(3)] == [expected] * 3
    prove(nodes)
    assert read_everywhere(nodes, reading) == [expected] * 3


SET_AND_COUNTER = pytest.mark.parametrize("expired, creating, reading, expected", [
    ("SADD k a", "SADD k b", "SMEMBERS k", [b"b"]),
    ("INCRBY k 100", "INCR k", "GET k", b"1"),
], ids=["set", "counter"])


@SET_AND_COUNTER
def test_a_reader_without_a_replica_merges_nothing_expired(
        tmp_path: Path, expired: str, creating: str, reading: str, expected: object) -> None:
    with closing(FaultyNodes(tmp_path, 4, [0, 1, 2])) as nodes:
        nodes.ask(0, expired, "EXPIRE k 1")
        nodes.restart(0)
        prove(nodes)
        compact(nodes[0])
        compact(nodes[2])
        nodes.split([0, 2, 3], [1])
        nodes.ask(0, "MULTI", creating, "EXPIRE k 9000", "EXEC")
        nodes.heal()
        assert nodes.ask(3, "KV.CONSISTENCY READ ALL", reading) == expected
        prove(nodes)
        assert read_everywhere(nodes, reading) == [expected] * 3


@SET_AND_COUNTER
def test_a_replica_that_has_missed_the_line_merges_nothing_expired(
        nodes: FaultyNodes, expired: str, creating: str, reading: str, expected: object) -> None:
    nodes.ask(0, expired, "EXPIRE k 1")
    nodes.restart(0)
    nodes.wait_ms(3000)
    nodes.pass_ms(3000)
    for node in nodes:
        for part in node.whole.repairer.parts.values():
            part.due_ms = 1 << 60
    run_round(nodes)
    nodes.lose_frames(lambda frame: frame.target == 1 and frame.kind == QUESTION
                      and decode_message(frame.body).step == MARK)
    run_round(nodes)
    nodes.lose_frames()
    assert nodes[1].whole.repairer.parts[0].line_hlc < nodes[0].whole.repairer.parts[0].line_hlc
    compact(nodes[0])
    nodes.split([0, 2], [1])
    nodes.ask(0, "KV.CONSISTENCY READ ONE", "KV.CONSISTENCY WRITE ONE", "MULTI", creating, "EXPIRE k 9000",
              "EXEC")
    nodes.heal()
    assert nodes.ask(1, reading) == expected
    prove(nodes)
    assert read_everywhere(nodes, reading) == [expected] * 3


def run_round(nodes: FaultyNodes) -> None:
    nodes.wait_ms(200)
    nodes[2].whole.repairer.repair()
    nodes.wait_ms(400)
