"""The CPU time of a store, and the part of it that went into flushes and compactions.

A turn writes far less than a memtable holds. Most turns have no flush, and a few pay for all, so a median
would leave that work out. It is therefore counted apart, by the threads that do it.
"""

import contextlib
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from benchmarks.cluster.stores import Store
from benchmarks.sustained.setups import KVROCKS

TABLE_BYTES_MIN = 1 << 20


class Usage(NamedTuple):
    """Of all processes of a store, since their start."""

    at_seconds: float
    cpu_seconds: float
    thread_seconds: dict[Path, float]          # by the thread's folder in /proc

    @classmethod
    def of(cls, store: Store) -> "Usage":
        return cls(time.monotonic(), sum(store.cpu_seconds()), dict(thread_times(store)))


def table_seconds(store: Store, before: Usage, after: Usage) -> float:
    """Return the CPU time in between of the threads that write tables."""
    total = 0.0
    for thread, seconds in after.thread_seconds.items():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if writes_tables(store, thread):
                total += seconds - before.thread_seconds.get(thread, 0)
    return total


def table_seconds_since(store: Store, before: Usage) -> float:
    """The memtables must be empty now, as they were then. A replica of Kvrocks cannot be told to flush, so it
    is charged what its primary took for the same writes."""
    if store.name != KVROCKS:
        return table_seconds(store, before, Usage.of(store))
    primary = Store(store.name, store.servers[:1])
    return len(store.servers) * table_seconds(primary, before, Usage.of(primary))


def thread_times(store: Store) -> Iterator[tuple[Path, float]]:
    for server in store.servers:
        for thread in Path(f"/proc/{server.process.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                yield thread, int((thread / "schedstat").read_bytes().split()[0]) / 1e9


def writes_tables(store: Store, thread: Path) -> bool:
    """RocksDB names such threads. A node's main thread writes its log, and only they write other files of
    any size."""
    if store.name == KVROCKS:
        return (thread / "comm").read_bytes().startswith(b"rocksdb:")
    if thread.name == thread.parents[1].name:
        return False
    counts = dict(line.split(b": ") for line in (thread / "io").read_bytes().splitlines())
    return min(int(counts[b"wchar"]), int(counts[b"write_bytes"])) >= TABLE_BYTES_MIN
