"""Each replica purges in its own time, so one that has forgotten a key may create it again."""

import pytest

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
