"""Random commands around the return of an old backup leave every replica with what one node alone has."""

import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cluster.repair.test_old_backups import lose_rounds, prove, purge, read_everywhere
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, nodes
from tests.resp_kv.rig import Rig
from tests.sizes import seeds

__all__ = ["nodes"]

MANY = " ".join(f"f{number} 1" for number in range(100))
WRITES = [
    "SADD s m{}", "SREM s m{}", "HSET h f{} 2", "HDEL h f{}", "HINCRBY h f{} 3", f"HSET h {MANY}",
    "ZADD z 1 m{}", "ZINCRBY z 2 m{}", "ZREM z m{}", "RPUSH l v{}", "LPOP l", "RPOP l", "INCR n",
    "RENAME h {{h}}2", "RENAME {{h}}2 h", "COPY h {{h}}2 REPLACE", "COPY {{h}}2 h REPLACE",
    *[f"{verb} {key} {rest}" for key in "shzln"
      for verb, rest in (("DEL", ""), ("EXPIRE", "90000"), ("PERSIST", ""))],
]
READS = ["SMEMBERS s", "HGETALL h", "ZRANGE z 0 -1 WITHSCORES", "LRANGE l 0 -1", "GET n", "HGETALL {h}2",
         *[f"TTL {key}" for key in (*"shzln", "{h}2")]]


@pytest.fixture
def alone(tmp_path: Path) -> Iterator[Rig]:
    rig = Rig(tmp_path / "alone")
    yield rig
    rig.close()


def comparable(command: str, reply: object) -> object:
    if command.startswith("TTL"):
        return min(reply, 0)
    if command.startswith("HGETALL"):
        return dict(zip(reply[::2], reply[1::2], strict=True))
    return sorted(reply) if command.startswith("SMEMBERS") else reply


@pytest.mark.parametrize("seed", seeds(10, 3))
def test_nothing_comes_back_and_nothing_is_lost(nodes: FaultyNodes, alone: Rig, seed: int) -> None:
    rng = random.Random(seed)

    def write(count: int, pause_ms: int = 0) -> None:
        for _ in range(count):
            command = rng.choice(WRITES).format(rng.randrange(4))
            assert repr(nodes.ask(rng.randrange(3), command)) == repr(alone.run(*command.split())), command
            nodes.wait_ms(pause_ms)

    restored = rng.randrange(3)
    write(40)
    nodes.wait_ms(500)
    backup = nodes.back_up(restored)
    write(20)
    purge(nodes)
    write(rng.randrange(10))
    if rng.random() < 0.5:
        lose_rounds(nodes)
    nodes.restart(restored, backup=backup)
    nodes.wait_ms(STEP_MS)
    write(20, rng.choice([0, STEP_MS]))
    prove(nodes)
    for command in READS:
        found = [comparable(command, reply) for reply in read_everywhere(nodes, command)]
        assert found == [comparable(command, alone.run(*command.split()))] * 3, command
