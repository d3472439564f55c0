"""The operations that are measured. Each scene leaves all nodes running, with the keys that they had.

A node begins some work only a while after its start, such as the comparison of its replicas. So that this
cannot hide, a restart is followed by a row that asks for it: a repair of all partitions and a DBSIZE.
"""

import random
import secrets
import shutil
import signal
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from redis import Redis

from benchmarks.scale.filling import NAME, VALUE_BYTES
from benchmarks.scale.nodes import WAIT_S_MAX, Cost, Nodes
from resp_kv.cli.asking import Connection
from resp_kv.shell.storage.summaries import FILE as SUMMARIES_FILE

Rows = Iterator[tuple[str, Cost]]

IDLE_S = 30
QUIET_BYTES_MAX = 100_000
ROUNDS = 5
WRITES = 10_000
PIPELINE = 500


def first_start(nodes: Nodes) -> Rows:
    """As after an upgrade, when a node knows nothing about its data."""
    nodes.stop_all()
    for number in range(len(nodes)):
        (nodes.data(number) / SUMMARIES_FILE).unlink(missing_ok=True)
    yield "start of all nodes", nodes.measure(nodes.start, *range(len(nodes)))
    yield "first `DBSIZE`", nodes.measure(check_size, nodes, nodes.keys)
    if len(nodes) > 1:
        yield "first repair", nodes.measure(nodes.repair)


def settle(nodes: Nodes) -> None:
    """Have the nodes finish now what they would do by themselves in the first minutes after a start."""
    for number in range(len(nodes)):
        nodes.ask(number, "INFO", "keyspace")
    for number in range(len(nodes)):
        nodes.wait_for(number, "MEMORY", "STATS", until=lambda stats: stats["keys.count"] == nodes.keys)
    nodes.repair()
    while nodes.measure(time.sleep, 2).read_bytes > QUIET_BYTES_MAX:
        pass


def idle(nodes: Nodes) -> Rows:
    settle(nodes)
    yield "idle", nodes.measure(time.sleep, IDLE_S)


def restart(nodes: Nodes) -> Rows:
    settle(nodes)
    yield "restart of one node", nodes.measure(restart_last, nodes, signal.SIGTERM)
    yield after_restart(nodes)


def rolling_restart(nodes: Nodes) -> Rows:
    settle(nodes)
    yield "rolling restart", nodes.measure(nodes.run_tool, "cluster", "restart", "--at", nodes.address())
    yield after_restart(nodes)


def kill(nodes: Nodes) -> Rows:
    settle(nodes)
    yield "restart after `kill -9`", nodes.measure(restart_last, nodes, signal.SIGKILL)
    yield after_restart(nodes)


def backup(nodes: Nodes) -> Rows:
    settle(nodes)
    with tempfile.TemporaryDirectory(dir=nodes.folder) as folder:
        backups = Path(folder, "backups")
        for title in "backup of all nodes", "next backup":
            yield title, nodes.measure(nodes.run_tool, "backup", backups, "--at", nodes.address())
        yield "restore of one node's folder", nodes.measure(
            nodes.run_tool, "restore", backups, Path(folder, "restored"), "--node", nodes.address())


def restore_to(nodes: Nodes) -> Rows:
    with tempfile.TemporaryDirectory(dir=nodes.folder) as folder:
        backups = Path(folder, "backups")
        nodes.run_tool("backup", backups, "--at", nodes.address())
        yield "`restore --to` of all keys", nodes.measure(
            nodes.run_tool, "restore", backups, "--to", f"redis://{nodes.address()}", "--scratch", folder)


def dbsize(nodes: Nodes) -> Rows:
    """The keys are drawn from all. Each row is the round with the median time."""
    settle(nodes)
    for title, new, deleted, in_transaction in (
            ("4,000 new keys, 3,000 overwrites, 3,000 deletes", 4000, 3000, False),
            ("the same, inside `MULTI`", 4000, 3000, True), ("10,000 overwrites", 0, 0, False)):
        if not (in_transaction and nodes.is_spread):       # that would count one node's share
            costs = [count_after_writes(nodes, new, deleted, in_transaction) for _ in range(ROUNDS)]
            yield f"`DBSIZE` after {title}", sorted(costs)[ROUNDS // 2]
    yield "`DBSIZE` after no writes", nodes.measure(check_size, nodes, nodes.keys)


def repair_after_writes(nodes: Nodes) -> Rows:
    settle(nodes)
    write(nodes, [NAME % number for number in random.sample(range(nodes.keys), WRITES)], [])
    yield f"repair after {WRITES:,} overwrites", nodes.measure(nodes.repair)


def refill(nodes: Nodes) -> Rows:
    def come_back() -> None:
        nodes.start(last)
        nodes.wait_for_refills()

    last = len(nodes) - 1
    nodes.stop(last, signal.SIGKILL)
    shutil.rmtree(nodes.data(last))
    yield "refill of a lost disk", nodes.measure(come_back)
    nodes.ask(last, "INFO", "keyspace")    # begins the count that later scenes rely on
    nodes.wait_for(last, "MEMORY", "STATS", until=lambda stats: stats["keys.count"] == nodes.keys)


SCENES: dict[str, Callable[[Nodes], Rows]] = {
    "first": first_start, "idle": idle, "restart": restart, "rolling": rolling_restart, "kill": kill,
    "backup": backup, "dbsize": dbsize, "repair": repair_after_writes, "refill": refill,
    "restore-to": restore_to,
}
CLUSTER_SCENES = "rolling", "repair", "refill"
SLOW_SCENES = ("restore-to",)      # these run only if they are named


def restart_last(nodes: Nodes, by: signal.Signals) -> None:
    nodes.stop(len(nodes) - 1, by)
    nodes.start(len(nodes) - 1)


def after_restart(nodes: Nodes) -> tuple[str, Cost]:
    def work() -> None:
        nodes.repair()
        check_size(nodes, nodes.keys)

    return "then a repair and `DBSIZE`" if len(nodes) > 1 else "then `DBSIZE`", nodes.measure(work)


def count_after_writes(nodes: Nodes, new: int, deleted: int, in_transaction: bool) -> Cost:
    created = [b"new:%d" % number for number in random.sample(range(10**12), new)]
    old = [NAME % number for number in random.sample(range(nodes.keys), WRITES - new)]
    check_size(nodes, nodes.keys)
    write(nodes, created + old[deleted:], old[:deleted])
    cost = nodes.measure(check_size, nodes, nodes.keys + new - deleted, in_transaction)
    write(nodes, old[:deleted], created)
    return cost


def write(nodes: Nodes, stored: Sequence[bytes], deleted: Sequence[bytes]) -> None:
    commands: list[tuple[str | bytes, ...]] = [("DEL", key) for key in deleted]
    commands += [("SET", key, secrets.token_hex(VALUE_BYTES // 2)) for key in stored]
    with Redis(port=nodes.port, socket_timeout=None) as client:
        for first in range(0, len(commands), PIPELINE):
            pipeline = client.pipeline(transaction=False)
            for command in commands[first:first + PIPELINE]:
                pipeline.execute_command(*command)
            pipeline.execute()


def check_size(nodes: Nodes, expected: int, in_transaction: bool = False) -> None:
    with Connection(nodes.address(), timeout_s=WAIT_S_MAX) as node:
        if in_transaction:
            node.ask("MULTI")
        size = node.ask("DBSIZE")
        if in_transaction:
            [size] = node.ask("EXEC")
    if size != expected:
        raise RuntimeError(f"DBSIZE is {size} instead of {expected}")
