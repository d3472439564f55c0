"""One run of a set-up: the fill, the mixed load, and what the kernel has counted for the servers.

A store can put off flushes and compactions, so the cost of a phase counts until all servers have settled.
Written bytes are those that the kernel counts for files on a disk, without what goes through sockets.
"""

import time
from typing import NamedTuple

from benchmarks.cluster.stores import Store
from benchmarks.families.measure import QUIET_SHARE, put_leader_first, write_out
from benchmarks.levels.settings import report_progress
from benchmarks.scale.nodes import number_in
from benchmarks.server.servers import Server
from benchmarks.sustained.generator import PAIR_BYTES, Generator, Load, Result
from benchmarks.sustained.latency import Latency, by_second
from benchmarks.sustained.setups import KVROCKS, STANDALONE, TITLES

QUIET_S, SETTLE_S_MAX = 1, 1800


class Usage(NamedTuple):
    """Of all servers together."""

    cpu_seconds: float
    written_bytes: int

    @classmethod
    def of(cls, store: Store) -> "Usage":
        return cls(sum(store.cpu_seconds()),
                   sum(number_in(server.process.pid, "io", "write_bytes") for server in store.servers))


class Phase(NamedTuple):
    result: Result
    cpu_seconds: float
    written_bytes: int
    stored_bytes: int          # of the keys and values of its SETs, in all copies

    @property
    def cpu_us(self) -> float:
        return 1e6 * self.cpu_seconds / self.result.commands


class Run(NamedTuple):
    version: str
    fill: Phase
    mixed: Phase
    latency: Latency
    seconds: list[Latency]
    peak_bytes: int            # of the largest process
    disk_bytes: float          # of one copy


def measure(store: Store, generator: Generator, load: Load) -> Run:
    """The store must be empty. Raise RuntimeError if the fill fails, or a server ends or does not settle."""
    title = TITLES[store.name]
    copies = len(store.servers)
    report_progress(f"{title}: the fill")
    port = client_port(store)
    before = Usage.of(store)
    fill = finish_phase(store, before, generator.fill(port, load.keys), load.keys)

    report_progress(f"{title}: the mixed load")
    port = client_port(store)
    before = Usage.of(store)
    result, latencies_ms = generator.mix(port, load)
    mixed = finish_phase(store, before, result, result.commands // 2)

    peak_kb = max(number_in(server.process.pid, "status", "VmHWM") for server in store.servers)
    flush_memtables(store)
    settle(store)
    disk_bytes = sum(server.disk_bytes() for server in store.servers)
    return Run(version_of(store), fill, mixed, Latency.of(latencies_ms), by_second(latencies_ms, load.rate),
               1024 * peak_kb, disk_bytes / copies)


def version_of(store: Store) -> str:
    field = "kvrocks_version" if store.name == KVROCKS else "resp_kv_version"
    return str(store.servers[0].info("server")[field])


def client_port(store: Store) -> int:
    if store.name == STANDALONE:
        put_leader_first(store)
    return int(store.port)


def finish_phase(store: Store, before: Usage, result: Result, writes: int) -> Phase:
    settle(store)
    after = Usage.of(store)
    return Phase(result, after.cpu_seconds - before.cpu_seconds, after.written_bytes - before.written_bytes,
                 writes * PAIR_BYTES * len(store.servers))


def flush_memtables(store: Store) -> None:
    """Let the servers delete their logs, whose size depends on the moment at which the load has ended."""
    if store.name != KVROCKS:
        write_out(store.servers)
    elif (reply := store.servers[0].ask("FLUSHMEMTABLE")) != b"+OK\r\n":
        raise RuntimeError(f"Kvrocks answers FLUSHMEMTABLE with {reply!r}")


def settle(store: Store, quiet_s: float = QUIET_S) -> None:
    """Wait until the servers are idle. CPU time alone would miss a compaction that waits for the disk."""
    deadline = time.monotonic() + SETTLE_S_MAX
    while time.monotonic() < deadline:
        before = store.cpu_seconds()
        time.sleep(quiet_s)
        busiest_s = max(after - start for after, start in zip(store.cpu_seconds(), before, strict=True))
        if busiest_s <= quiet_s * QUIET_SHARE and not any(
                is_writing_tables(store.name, server) for server in store.servers):
            return
    raise RuntimeError(f"the servers have not settled within {SETTLE_S_MAX} s")


def is_writing_tables(setup: str, server: Server) -> bool:
    if setup == KVROCKS:
        fields = server.info("rocksdb")
        return bool(int(fields["num_running_flushes"]) or int(fields["num_running_compactions"]))
    fields = server.info("engine")
    return bool(int(fields["sealed_bytes"]) or int(fields["compactions_running"]))
