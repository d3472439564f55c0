"""Below a majority no log orders commands, and a replica that has lost its disk cannot run them."""

import pytest

from tests.cluster.repair.test_old_backups import LARGE, lose_rounds, prove, read_everywhere
from tests.resp_kv.faulty import FaultyNodes, nodes

__all__ = ["nodes"]


@pytest.mark.sampled
@pytest.mark.parametrize("emptied", range(3))
@pytest.mark.parametrize("writing, command, replies, reading, expected", [
    ("INCR k", "INCR k", [2, 3, 4], "GET k", b"4"),
    ("HSET k n 1", "HINCRBY k n 1", [2, 3, 4], "HGET k n", b"4"),
    ("LPUSH k a", "LPUSH k a", [2, 3, 4], "LLEN k", 4),
    ("SET k a", "DEL k", [1, 0, 0], "GET k", None),
    (LARGE, "HINCRBY k n 1", [1, 2, 3], "HGET k n", b"3"),
    (LARGE, "HLEN k", [100] * 3, "HLEN k", 100),
], ids=lambda value: str(value)[:12])
def test_the_next_replica_runs_them(
        nodes: FaultyNodes, emptied: int, writing: str, command: str, replies: list[int], reading: str,
        expected: object) -> None:
    nodes.ask(0, writing)
    prove(nodes)
    lose_rounds(nodes)
    nodes.restart(emptied, wipe=True)
    nodes.wait_ms(1000)
    assert nodes[emptied].whole.repairer.replica.is_refilling(0)
    assert [nodes.ask(number, "KV.CONSISTENCY READ ONE WRITE ONE", command) for number in range(3)] == replies
    prove(nodes)
    assert read_everywhere(nodes, reading) == [expected] * 3
