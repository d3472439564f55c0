"""CPU and bytes written of each row, with the servers loaded in turns; and the time that a start takes."""

import statistics
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from benchmarks.families.generator import Generator
from benchmarks.families.measure import ROW_QUIET_S, TURN_QUIET_S, WARM_UP_S, settle
from benchmarks.families.rows import Row
from benchmarks.scale.nodes import number_in
from benchmarks.server.servers import Server, free_port


class Cost(NamedTuple):
    """Of one command."""

    cpu_us: float
    written_bytes: float


def costs_of(row: Row, servers: Sequence[Server], generator: Generator, rounds: int,
             seconds: float) -> list[Cost]:
    """Return the medians for each server. Raises RuntimeError for an error reply or a missing value."""
    for server in servers:
        generator.set_up(row, server.port, pipeline=1)
    settle(servers, ROW_QUIET_S)
    samples: dict[Server, list[Cost]] = {server: [] for server in servers}
    for turn in range(rounds + 1):
        for server in servers if turn % 2 else reversed(servers):
            cpu_s, written = server.cpu_seconds(), written_bytes(server)
            result = generator.load(row, server.port, seconds if turn else WARM_UP_S, turn, rounds + 1)
            if result.errors or result.misses:
                raise RuntimeError(f"{server.name}, {row.name}: {result.first_error or 'a value is missing'}")
            settle([server], TURN_QUIET_S)
            if turn:
                samples[server].append(Cost((server.cpu_seconds() - cpu_s) * 1e6 / result.operations,
                                            (written_bytes(server) - written) / result.operations))
    return [Cost(*map(statistics.median, zip(*costs, strict=True))) for costs in samples.values()]


def written_bytes(server: Server) -> int:
    """Return what the process has written to files. On tmpfs, Linux does not count that."""
    return number_in(server.process.pid, "io", "write_bytes")


def start_seconds(commands: Sequence[Callable[..., Any]], rounds: int) -> list[float]:
    """Return for each command the median time until an empty node answers. A first start does not count."""
    samples: list[list[float]] = [[] for _ in commands]
    for _ in range(rounds + 1):
        for command, times in zip(commands, samples, strict=True):
            with Server("start", command, free_port()) as server:
                times.append(server.start_seconds)
    return [statistics.median(times[1:]) for times in samples]
