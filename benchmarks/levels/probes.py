"""What one client observes that sends one command at a time: latencies, and stale reads."""

import math
import random
import time
import uuid
from collections.abc import Callable, Sequence
from itertools import cycle, permutations
from typing import NamedTuple, Protocol

from benchmarks.levels.settings import KEYS, VALUE

PROBE_KEYS = 1000


class Client(Protocol):
    def ask(self, command: str) -> str | None: ...


class Latency(NamedTuple):
    p50_ms: float
    p99_ms: float

    @classmethod
    def of(cls, times_ms: Sequence[float]) -> "Latency":
        """Return the percentiles by nearest rank, so each is a time that was measured."""
        ordered = sorted(times_ms)
        return cls(*[ordered[math.ceil(len(ordered) * percent / 100) - 1] for percent in (50, 99)])


class Staleness(NamedTuple):
    stale: int
    reads: int

    @property
    def percent(self) -> float:
        return 100 * self.stale / self.reads


def measure_latency(nodes: Sequence[Client], prefix: str, seconds: float) -> tuple[Latency, Latency]:
    """Send a GET and a SET of random keys to each node in turn. Return the latency of reads and writes."""
    reads_ms: list[float] = []
    writes_ms: list[float] = []
    deadline = time.monotonic() + seconds
    while not reads_ms or time.monotonic() < deadline:
        for node in nodes:
            reads_ms.append(time_ms(node, f"GET {prefix}{random.randrange(KEYS)}"))
            writes_ms.append(time_ms(node, f"SET {prefix}{random.randrange(KEYS)} {VALUE}"))
    return Latency.of(reads_ms), Latency.of(writes_ms)


def count_stale_reads(nodes: Sequence[Client], prefix: str, is_over: Callable[[], bool]) -> Staleness:
    """Write through one node, and read the key through another as soon as the write is acknowledged.

    No value is written twice and nobody else writes these keys, so a read is stale if it returns anything
    else. All ordered pairs of nodes take turns, and the keys are random, so every node is as often the
    key's coordinator. An error reply is raised, and never counts as a read.
    """
    stale = reads = 0
    for writer, reader in cycle(permutations(nodes, 2)):
        key = f"{prefix}{random.randrange(PROBE_KEYS)}"
        value = uuid.uuid4().hex
        writer.ask(f"SET {key} {value}")
        stale += reader.ask(f"GET {key}") != value
        reads += 1
        if is_over():
            break
    return Staleness(stale, reads)


def time_ms(node: Client, command: str) -> float:
    began = time.perf_counter()
    node.ask(command)
    return 1000 * (time.perf_counter() - began)
