"""The transfers of resp-kv, on nodes that benchmarks/scale/ has filled. They are stopped between two runs."""

import shutil
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from benchmarks.scale.filling import DISTINCT_VALUES, NAME, make_values
from benchmarks.scale.nodes import Nodes
from benchmarks.transfer.measuring import Measured, measure, wait_until
from benchmarks.transfer.writing import write_keys

FAILOVER_S = 1.5
CHECKED_KEYS = 2000


@contextmanager
def running(nodes: Nodes) -> Iterator[None]:
    try:
        nodes.start(*range(len(nodes)))
        yield
    finally:
        nodes.stop_all()


def ask(nodes: Nodes, number: int, *words: str) -> Any:
    """Return the reply, or None while the node does not serve."""
    try:
        with redis.Redis("127.0.0.1", nodes.port + number, protocol=3, decode_responses=True,
                         retry=Retry(NoBackoff(), 0)) as client:
            return client.execute_command(*words)
    except redis.RedisError:
        return None


def pids_of(nodes: Nodes) -> list[int]:
    return [process.pid for process in nodes.processes.values()]


def lose_disk(nodes: Nodes, *, is_fresh: bool = False) -> Measured:
    """The leader of database 0 is killed, and started again without its data. The time runs from that start
    until it has all its partitions. If the data `is_fresh`, the nodes are empty and get it just before."""
    def kill() -> None:
        nodes.stop(leader, signal.SIGKILL)
        shutil.rmtree(nodes.data(leader))
        time.sleep(FAILOVER_S)

    def refill() -> None:
        nodes.launch(leader)
        wait_until(lambda: (progress := ask(nodes, leader, "KV.REPAIR")) and progress["partitions"]
                   and not progress["partitions_refilling"])

    with running(nodes):
        [first] = [row["replicas"][0] for row in ask(nodes, 0, "KV.LEADERS") if row["database"] == 0]
        leader = next(number for number in range(len(nodes)) if nodes.address(number) == first)
        ports = [nodes.port + number for number in range(len(nodes)) if number != leader]
        if is_fresh:
            write_keys(nodes.port + leader, 0, nodes.keys)
        measured = measure(ports, lambda: pids_of(nodes), kill, refill)
        check(nodes, leader)
    return measured


def lose_fresh_disk(folder: Path, keys: int) -> Measured:
    """The same on a new cluster, whose keys no repair has compared yet."""
    nodes = Nodes(folder, 3, keys, is_spread=False)
    nodes.found()
    measured = lose_disk(nodes, is_fresh=True)
    shutil.rmtree(folder)
    return measured


def join_and_leave(nodes: Nodes) -> tuple[Measured, Measured]:
    """A fourth node is started, and is then told to leave. Each time runs until no partition is moving."""
    def is_settled(members: int) -> bool:
        shown = ask(nodes, 0, "KV.TOPOLOGY", "STATUS")
        return bool(len(shown["members"]) == members and not shown["moving"] and not shown["waiting"])

    def join() -> None:
        nodes.launch(newcomer)
        wait_until(lambda: is_settled(newcomer + 1))

    def leave() -> None:
        ask(nodes, 0, "KV.LEAVE", nodes.address(newcomer))
        wait_until(lambda: is_settled(newcomer))

    newcomer = len(nodes)
    ports = [nodes.port + number for number in range(len(nodes))]
    with running(nodes):
        joined = measure(ports, lambda: pids_of(nodes), lambda: None, join)
        check(nodes, newcomer)
        left = measure(ports, lambda: pids_of(nodes), lambda: None, leave)
        check(nodes, 0)
    shutil.rmtree(nodes.data(newcomer))
    return joined, left


def check(nodes: Nodes, number: int) -> None:
    """Compare some keys as this node's own replicas have them."""
    values, numbers = make_values(), range(0, nodes.keys, max(1, nodes.keys // CHECKED_KEYS))
    with redis.Redis("127.0.0.1", nodes.port + number) as client:
        pipeline = client.pipeline(transaction=False)
        pipeline.execute_command("KV.CONSISTENCY", "READ", "ONE")
        for key in numbers:
            pipeline.get(NAME % key)
        if pipeline.execute()[1:] != [values[key % DISTINCT_VALUES] for key in numbers]:
            raise RuntimeError(f"node {number + 1} lacks some of its keys")
