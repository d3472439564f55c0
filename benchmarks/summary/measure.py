"""Six stores run at once: resp-kv, Redis and Kvrocks, each as one server and as three.

Three resp-kv nodes are a standalone cluster at QUORUM, with all clients at the leader. Three Redis or Kvrocks
servers are a primary with two asynchronous replicas. A row's keys are written once, and the stores are then
loaded in turns of a fixed time, in alternating order, so that whatever else the machine does hits all alike.
A short first round does not count. The CPU time of a turn is that of all processes of the store, until they
are quiet again. Turns are short, so most of them contain no flush or compaction.

The cold reads get servers of their own, whose block caches hold a tenth of the data. The data is written to
tables first, and those are in the kernel's page cache. Redis has everything in memory.
"""

import contextlib
import os
import platform
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from benchmarks.cluster.load import run_bullmq
from benchmarks.cluster.stores import FOR_REPLICATION, NODES, Store, both, kvrocks, kvrocks_command
from benchmarks.families.generator import Generator, Result
from benchmarks.families.measure import (
    ROW_QUIET_S,
    STANDALONE,
    TURN_QUIET_S,
    WARM_UP_S,
    put_leader_first,
    settle,
    write_out,
)
from benchmarks.families.rows import Row
from benchmarks.server.servers import Server, redis, resp_kv
from benchmarks.summary.rows import BULLMQ, COLD_READS
from benchmarks.summary.tables import KVROCKS, REDIS, RESP_KV, Column, Sample, Samples

COLD_CACHE_MB = 4
BULLMQ_JOBS_PER_SECOND = 6000          # of a turn: BullMQ gets a number of jobs instead of a time


class Settings(NamedTuple):
    port: int
    kvrocks: str | None
    rounds: int
    seconds: float


def measure(rows: Sequence[Row], settings: Settings) -> tuple[dict[Row, Samples], str]:
    """Return the samples of each row, and the versions of the programs in words."""
    measured, versions, began = {}, "", time.monotonic()
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        generator = Generator(Path(folder))
        for is_cold in sorted({row is COLD_READS for row in rows}):
            with started(settings, is_cold) as stores:
                versions = describe(stores)
                for row in [row for row in rows if (row is COLD_READS) == is_cold]:
                    measured[row] = run_rounds(row, stores, generator, settings)
                    print(f"{time.monotonic() - began:4.0f} s: {row.name}", file=sys.stderr, flush=True)
    return measured, versions


@contextlib.contextmanager
def started(settings: Settings, is_cold: bool) -> Iterator[dict[Column, Store]]:
    directives = ("--block-cache-bytes", f"{COLD_CACHE_MB}mb") if is_cold else ()
    commands = {RESP_KV: resp_kv("--bind", "127.0.0.1", *directives), REDIS: redis(*FOR_REPLICATION)}
    with contextlib.ExitStack() as running:
        cluster, replicated = running.enter_context(both(settings.port, (*STANDALONE, *directives)))
        stores = {Column(RESP_KV, NODES): cluster, Column(REDIS, NODES): replicated}
        if settings.kvrocks:
            options = ("--rocksdb.block_cache_size", str(COLD_CACHE_MB)) if is_cold else ()
            commands[KVROCKS] = kvrocks_command(settings.kvrocks, *options)
            stores[Column(KVROCKS, NODES)] = running.enter_context(
                kvrocks(settings.kvrocks, settings.port + 2 * NODES, options))
        for port, (name, command) in enumerate(commands.items(), settings.port + 3 * NODES):
            stores[Column(name, 1)] = Store(name, [running.enter_context(Server(name, command, port))])
        yield stores
        replicated.check()


def describe(stores: dict[Column, Store]) -> str:
    fields = {RESP_KV: "resp_kv_version", REDIS: "redis_version", KVROCKS: "kvrocks_version"}
    programs = [f"{column.program} {store.servers[0].info('server')[fields[column.program]]}"
                for column, store in stores.items() if column.nodes == 1]
    return ", ".join([*programs, f"Python {platform.python_version()}", f"{os.cpu_count()} cores"])


def run_rounds(row: Row, stores: dict[Column, Store], generator: Generator, settings: Settings) -> Samples:
    if row is BULLMQ:                  # it refuses Kvrocks, which calls itself Redis 4
        stores = {column: store for column, store in stores.items() if column.program != KVROCKS}
    cluster = stores[Column(RESP_KV, NODES)]
    servers = [server for store in stores.values() for server in store.servers]
    put_leader_first(cluster)
    for column, store in stores.items():
        generator.set_up(row, store.port)
        if row is COLD_READS:
            write_tables(column, store)
    settle(servers, ROW_QUIET_S)
    samples: Samples = {column: [] for column in stores}
    for turn in range(settings.rounds + 1):
        put_leader_first(cluster)
        for column in stores if turn % 2 else reversed(stores):
            store = stores[column]
            before = sum(store.cpu_seconds())
            result = load(row, store.port, generator, settings.seconds if turn else WARM_UP_S, turn)
            settle(store.servers, TURN_QUIET_S)
            if turn:
                samples[column].append(Sample.of(result, sum(store.cpu_seconds()) - before))
    return samples


def write_tables(column: Column, store: Store) -> None:
    if column.program == RESP_KV:
        write_out(store.servers)
    elif column.program == KVROCKS and (reply := store.servers[0].ask("FLUSHMEMTABLE")) != b"+OK\r\n":
        raise RuntimeError(f"Kvrocks answers FLUSHMEMTABLE with {reply!r}")


def load(row: Row, port: int, generator: Generator, seconds: float, turn: int) -> Result:
    if row is not BULLMQ:
        return generator.load(row, port, seconds, turn, 1)
    jobs = max(1, round(seconds * BULLMQ_JOBS_PER_SECOND))
    found = run_bullmq(port, jobs, f"queue{turn}", 0)
    return Result(jobs, found["seconds"], found["failed"], "a job failed", 0)
