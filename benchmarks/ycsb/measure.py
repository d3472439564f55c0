"""Fill the stores, and let them take turns at each load. All stores get the same operations.

Only one store is loaded while anything is measured, and the next turn waits until it has settled. The others
are left idle: a frozen cluster would lose its leases.
"""

import contextlib
import statistics
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple

from benchmarks.cluster.stores import Store
from benchmarks.levels.settings import report_progress
from benchmarks.scale.nodes import number_in
from benchmarks.sustained.generator import Result
from benchmarks.sustained.latency import Percentiles
from benchmarks.sustained.measure import flush_memtables, settle, version_of
from benchmarks.ycsb.generator import Generator
from benchmarks.ycsb.loads import FULL_SPEED, Load
from benchmarks.ycsb.stores import cache_tables, finish_first_repair, kept_cold
from benchmarks.ycsb.usage import Usage, table_seconds, table_seconds_since

LEAD_IN_SHARE = 0.4            # of a turn, and before it: leases may have ended while the store was idle
FULL_SPEED_FACTOR = 4          # times the operations of a paced turn
PRIMING_SHARE = 0.5            # operations for each key, which fill the caches and the upper levels
QUIET_S = 0.1
PAUSE_SHARES = (0.8, 1.6, 1.2)     # of a turn, before each burst in rotation: 2 to 4 s by default


class Figures(NamedTuple):
    cpu_us: float              # for an operation
    rate: float
    p50_ms: float
    p99_ms: float


class Run(NamedTuple):
    """Of one store. `figures` are medians, and include `table_us` for each write."""

    name: str
    version: str
    figures: dict[Load, Figures]
    table_us: float
    peak_bytes: int            # of the largest process
    results: list[Result]      # of everything that was sent after the fill

    @property
    def first_problem(self) -> str:
        return next((result.first_problem for result in self.results if result.first_problem), "")


def measure(stores: Sequence[Store], generator: Generator, loads: Sequence[Load]) -> list[Run]:
    """The stores must be empty, and the loads have one kind of record. Raise RuntimeError if a fill fails, or
    a server ends or does not settle."""
    meters = [Meter(store, generator) for store in stores]
    report_progress("The fill and the first repair")
    side_by_side(meters, partial(Meter.prepare, has_hashes=loads[0].variant.has_hashes))
    for meter in meters:
        meter.prime(loads[0].variant.has_hashes)
    for load in loads:
        side_by_side(meters, partial(Meter.warm_up, load=load))
        for turn in range(generator.size.turns):
            first = turn % len(meters)
            for meter in meters[first:] + meters[:first]:
                meter.take_turn(load)
    return [meter.finish() for meter in meters]


def side_by_side(meters: Sequence["Meter"], work: Callable[["Meter"], None]) -> None:
    with ThreadPoolExecutor(len(meters)) as pool:
        list(pool.map(work, meters))


class Meter:
    """Loads one store, and keeps what was measured."""

    def __init__(self, store: Store, generator: Generator) -> None:
        self.store = store
        self.generator = generator
        self.size = generator.size
        self.turns: dict[Load, list[Figures]] = defaultdict(list)      # without flushes and compactions
        self.results: list[Result] = []
        self.writes = 0.0
        self.after_fill = Usage.of(store)

    def prepare(self, has_hashes: bool) -> None:
        if problem := self.generator.fill(self.store, has_hashes).first_problem:
            raise RuntimeError(f"in the fill of {self.store.name}, {problem}")
        settle(self.store, QUIET_S)
        flush_memtables(self.store)
        finish_first_repair(self.store)
        settle(self.store)
        self.after_fill = Usage.of(self.store)

    def prime(self, has_hashes: bool) -> None:
        load = Load("A", FULL_SPEED._replace(has_hashes=has_hashes))
        self.send(load, round(PRIMING_SHARE * self.size.keys))

    def warm_up(self, load: Load) -> None:
        self.send(load, self.operations_in(load, self.size.warm_up_seconds))

    def take_turn(self, load: Load) -> None:
        turn_seconds = self.size.turn_seconds
        if load.variant.burst_share:
            time.sleep(PAUSE_SHARES[len(self.turns[load]) % len(PAUSE_SHARES)] * turn_seconds)
            operations, lead_in = self.operations_in(load, load.variant.burst_share * turn_seconds), 1
        else:
            operations = self.operations_in(load, turn_seconds)
            lead_in = self.operations_in(load, LEAD_IN_SHARE * turn_seconds)
        with kept_cold(self.store) if load.variant.is_cold else contextlib.nullcontext():
            before, after = self.send(load, lead_in + operations, lead_in)
        cpu_seconds = after.cpu_seconds - before.cpu_seconds - table_seconds(self.store, before, after)
        latency = Percentiles.of(self.generator.latencies_ms(self.store)[lead_in:])
        turn = Figures(1e6 * cpu_seconds / operations, operations / (after.at_seconds - before.at_seconds),
                       latency.p50, latency.p99)
        self.turns[load].append(turn)
        report_progress(f"{load.title}, {self.store.name}: {turn.cpu_us:.0f} µs, p99 {turn.p99_ms:.2f} ms")

    def operations_in(self, load: Load, seconds: float) -> int:
        return max(1, round(seconds * self.size.rate * (1 if load.variant.is_paced else FULL_SPEED_FACTOR)))

    def send(self, load: Load, operations: int, lead_in: int = 0) -> list[Usage]:
        """Return the usage after the lead-in, if there is one, and at the end."""
        if not load.variant.is_cold:
            cache_tables(self.store)
        usages: list[Usage] = []
        words = ["-l", lead_in, *self.generator.words(self.store, load, operations, seed=len(self.results))]
        self.results.append(self.generator.run(words, lambda: usages.append(Usage.of(self.store))))
        self.writes += operations * load.update_share
        settle(self.store, QUIET_S)
        return usages

    def finish(self) -> Run:
        flush_memtables(self.store)
        settle(self.store)
        table_us = 1e6 * table_seconds_since(self.store, self.after_fill) / self.writes
        figures = {}
        for load, turns in self.turns.items():
            medians = Figures(*map(statistics.median, zip(*turns, strict=True)))
            figures[load] = medians._replace(cpu_us=medians.cpu_us + load.update_share * table_us)
        peak_kb = max(number_in(server.process.pid, "status", "VmHWM") for server in self.store.servers)
        return Run(self.store.name, version_of(self.store), figures, table_us, 1024 * peak_kb, self.results)
