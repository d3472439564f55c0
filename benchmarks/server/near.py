"""The CPU of three near nodes in two revisions, for plain commands, tracked ones and a channel for each task.

This is `python -m benchmarks.server.revisions OLD --near`. The two clusters take each load in turns, and a
first round that does not count warms them up. Clients talk to the first node, which leads their whole
database. Only the publishers talk to the second one.
"""

import re
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from itertools import count
from random import Random
from typing import Any

import hiredis

CLIENTS, KEYS, VALUE = 20, 10_000, b"v" * 100
PIPELINES = 1, 16
START_S = 10                       # a new cluster is busy with itself at first
TURNS = 4                          # of each cluster in a round
DEEPER = 4                         # times as many commands when pipelined

Words = tuple[Any, ...]
Load = Callable[[], int]           # it returns the number of its operations


def compare(new: Any, old: Any, rounds: int, only: str) -> None:
    """Print a row for each load whose name matches `only`. The clusters are revisions.Three."""
    time.sleep(START_S)
    print("| load | CPU ratio | lowest, highest | CPU us, new / old |\n| --- | ---: | ---: | ---: |")
    for name, prepare in rows():
        if not re.search(only, name, re.I):
            continue
        with ExitStack() as opened:
            loads = {cluster: prepare(cluster.nodes, opened) for cluster in (new, old)}
            _, *costs = [costs_usec(loads) for _ in range(1 + rounds)]
        ratios = [one / other for one, other in costs]
        new_usec, old_usec = map(statistics.median, zip(*costs, strict=True))
        print(f"| {name} | {statistics.median(ratios):.2f} | {min(ratios):.2f}, {max(ratios):.2f} | "
              f"{new_usec:.1f} / {old_usec:.1f} |", flush=True)


def costs_usec(loads: dict[Any, Load]) -> list[float]:
    """Run one round, and return each cluster's CPU time for an operation."""
    costs = dict.fromkeys(loads, 0.0)
    for turn in range(TURNS):
        for cluster in reversed(loads) if turn % 2 else loads:
            before = cluster.cpu_seconds()
            operations = loads[cluster]()
            costs[cluster] += (cluster.cpu_seconds() - before) * 1e6 / operations / TURNS
    return list(costs.values())


def rows() -> Iterator[tuple[str, Callable[[list[Any], ExitStack], Load]]]:
    """Tracking comes last, since nodes go on reporting their writes for some seconds after it."""
    places = [(kind, pipeline) for kind in ("spread", "whole") for pipeline in PIPELINES]
    for kind, pipeline in places:
        for command in ("SET", "GET", "INCR"):
            yield f"plain {command}, {kind}, P={pipeline}", partial(plain, command, kind, pipeline)
    for clients in (1, CLIENTS):
        yield f"SUBSCRIBE, PUBLISH, UNSUBSCRIBE, {clients} at once", partial(task_results, clients)
    for kind, pipeline in places:
        for name, writes in (("GET and SET", True), ("GET", False)):
            yield f"tracked {name}, {kind}, P={pipeline}", partial(tracked, writes, kind, pipeline)


def plain(command: str, kind: str, pipeline: int, nodes: list[Any], opened: ExitStack) -> Load:
    def load() -> int:
        subprocess.run(line.split(), check=True, capture_output=True)
        return requests

    requests = 2400 * (DEEPER if pipeline > 1 else 1)
    line = (f"redis-benchmark -p {nodes[0].port} --dbnum {database_of(kind, nodes[0], opened)} -t {command} "
            f"-c {CLIENTS} -n {requests} -P {pipeline} -r {KEYS} -d {len(VALUE)} -q")
    return load


def tracked(writes: bool, kind: str, pipeline: int, nodes: list[Any], opened: ExitStack) -> Load:
    """Each SET invalidates the key that its client has just read."""
    def load() -> int:
        for _ in range(turns):
            keys = [[b"key:%012d" % random.randrange(KEYS) for _ in range(pipeline)] for _ in clients]
            exchange(clients, [[("GET", key) for key in own] for own in keys])
            if writes:
                exchange(clients, [[("SET", key, VALUE) for key in own] for own in keys])
        return turns * CLIENTS * pipeline

    random = Random(1)
    turns = (16 if writes else 80) * (DEEPER if pipeline > 1 else 1) // pipeline
    clients = [Client(nodes[0], opened) for _ in range(CLIENTS)]
    database = database_of(kind, nodes[0], opened)
    exchange(clients, [[("SELECT", database), ("CLIENT", "TRACKING", "on")]] * CLIENTS)
    return load


def task_results(clients: int, nodes: list[Any], opened: ExitStack) -> Load:
    """Celery waits for each result on a new channel."""
    def load() -> int:
        for _ in range(turns):
            channels = [b"celery-task-meta-%036d" % next(numbers) for _ in subscribers]
            exchange(subscribers, [[("SUBSCRIBE", channel)] for channel in channels])
            exchange(publishers, [[("PUBLISH", channel, VALUE)] for channel in channels])
            for subscriber, channel in zip(subscribers, channels, strict=True):
                if (message := subscriber.receive()) != [b"message", channel, VALUE]:
                    raise RuntimeError(f"a subscriber of {channel!r} got {message}")
            exchange(subscribers, [[("UNSUBSCRIBE", channel)] for channel in channels])
        return turns * clients

    numbers = count()
    turns = 100 * (DEEPER if clients > 1 else 1) // clients
    subscribers, publishers = ([Client(node, opened) for _ in range(clients)] for node in nodes[:2])
    return load


def database_of(kind: str, node: Any, opened: ExitStack) -> int:
    if kind == "spread":
        return 0
    [[leaders]] = exchange([Client(node, opened)], [[("KV.LEADERS",)]])
    for row in leaders:
        if row[b"whole"] == b"yes" and row[b"replicas"][0].endswith(b":%d" % node.port):
            return int(row[b"database"])
    raise RuntimeError("by chance the first node leads no whole database: run this again")


class Client:
    """A RESP3 connection that skips its invalidations."""

    def __init__(self, node: Any, opened: ExitStack) -> None:
        self.socket = opened.enter_context(node.connect())
        self.reader = hiredis.Reader()
        exchange([self], [[("HELLO", 3)]])

    def receive(self) -> Any:
        while True:
            if (reply := self.reader.gets()) is False:
                self.reader.feed(self.socket.recv(1 << 16) or b"-the server has gone\r\n")
            elif isinstance(reply, Exception):
                raise reply
            elif not (isinstance(reply, list) and reply[:1] == [b"invalidate"]):
                return reply


def exchange(clients: list[Client], pipelines: list[list[Words]]) -> list[list[Any]]:
    """Send each client's commands, and then return the replies of each."""
    pairs = list(zip(clients, pipelines, strict=True))
    for client, commands in pairs:
        client.socket.sendall(b"".join(map(hiredis.pack_command, commands)))
    return [[client.receive() for _ in commands] for client, commands in pairs]
