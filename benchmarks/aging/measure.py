"""The rows of one type on two stores that run side by side: a young one and an old one."""

import time
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from random import Random
from statistics import median
from typing import NamedTuple

from benchmarks.aging.rows import BATCH, OLD_UNITS, RATIO_MAX, Command, Row
from benchmarks.aging.stores import AgingStore, Client, started, visit
from benchmarks.cluster.stores import NODES
from tests.e2e.two_servers import free_port

SAMPLES = 5
ORDER = Random(0)                  # of two stores in a turn
PAUSE_S = 0.05                     # before a sample, so that one flush does not spoil several
BACKLOG_PAUSES_MAX, QUIET_SHARE = 40, 0.1
WARMING_BATCHES, WARMING_BYTES = 25, 10_000
# A table's fixed parts and a node's own records vary by kilobytes, which is more than some rows keep alive.
RESTING_DATA, RESTING_DATABASE = Row("resting", 1000, "SET k<new> <value>"), 15


class Figure(NamedTuple):
    """`growth` is in bytes for each further operation, and may be up to `held_bytes` whatever the ratio."""

    subject: str
    unit: str
    young: float
    old: float
    ratio: float
    growth: float | None = None
    held_bytes: float = 0

    @property
    def verdict(self) -> str:
        if self.ratio <= RATIO_MAX:
            return "ok"
        return "held" if self.growth is not None and self.growth <= self.held_bytes else "MISS"


class History:
    """One row in one database of a store."""

    def __init__(self, store: AgingStore, row: Row, database: int) -> None:
        self.store, self.row, self.database, self.done = store, row, database, 0
        self.port = store.entry_port(database)
        self.client = Client(self.port, database)
        self.send(row.filling())

    def send(self, commands: list[Command]) -> None:
        if self.row.reconnects:
            visit(self.port, self.database, commands)
        else:
            self.client.send(commands)

    def run(self, count: int) -> None:
        for batch in self.row.batches(self.done, count):
            self.send(batch)
        self.done += count

    def check_live_data(self) -> None:
        row = self.row
        if row.size and (size := visit(self.port, self.database, row.commands(row.size, 0))) != row.live:
            raise RuntimeError(f"{row.size} gives {size} after {row.name}, instead of {row.live}")


def measure(setup: str, name: str, rows: list[Row], unit: int,
            directives: list[str]) -> Generator[Figure, None, None]:
    """Yield the CPU time of each row, and then the memory and the disk of all of them together."""
    with ExitStack() as running, ThreadPoolExecutor() as pool:
        stores = list(pool.map(running.enter_context,
                               [started(setup, free_port(NODES), directives) for _ in range(2)]))
        list(pool.map(warm_up, stores))
        histories, further_count, held_bytes = [], 0, 0
        for database, row in enumerate(rows):
            young, old = [History(store, row, database) for store in stores]
            for history in young, old:
                running.enter_context(history.client.socket)
                histories.append(history)
            yield compare_cpu(young, old, max(1, unit // row.weight // (2 * SAMPLES)))
            further_count += old.done - young.done
            held_bytes += (old.done - young.done) * row.held_bytes * setup.endswith("down")
        yield compare_bytes(name, "memory, KB", [store.memory_bytes() for store in stores], further_count, 0)
        list(pool.map(AgingStore.reclaim, stores))
        yield compare_bytes(name, "disk, KB", [store.disk_bytes() for store in stores], further_count,
                            held_bytes)
        for history in histories:
            history.check_live_data()


def warm_up(store: AgingStore) -> None:
    """Fill the memtables several times, so that the young store has also flushed and compacted."""
    random = Random(0)
    for number in range(WARMING_BATCHES):
        keys = [b"warming:%d:%d" % (number % 5, place) for place in range(BATCH)]
        visit(store.port, RESTING_DATABASE, [[b"SET", key, random.randbytes(WARMING_BYTES)] for key in keys])
    visit(store.port, RESTING_DATABASE,
          [[b"DEL", key] for key in visit(store.port, RESTING_DATABASE, [[b"KEYS", b"*"]])])
    visit(store.port, RESTING_DATABASE, RESTING_DATA.filling())


def compare_cpu(young: History, old: History, sample_count: int) -> Figure:
    """The samples are the second half of each history's last unit. Before that, too, both run in turns, so
    that the young store's leaders are as settled as the old one's."""
    for _ in range(SAMPLES):
        old.run((2 * OLD_UNITS - 1) * sample_count)
        young.run(sample_count)
    await_backlog(old.store)
    pairs = [sample_us([young, old], sample_count) for _ in range(SAMPLES)]
    young_us, old_us = map(median, zip(*pairs))
    return Figure(young.row.name, "CPU, µs", young_us, old_us, median(late / early for early, late in pairs))


def await_backlog(store: AgingStore) -> None:
    """The old store has just had 19 times the load, whose deferred work belongs to no sample. The wait is
    short, so background work that goes on still counts."""
    for _ in range(BACKLOG_PAUSES_MAX):
        before = sum(store.cpu_seconds())
        time.sleep(PAUSE_S)
        if sum(store.cpu_seconds()) - before < QUIET_SHARE * PAUSE_S:
            return


def sample_us(histories: list[History], count: int) -> list[float]:
    """Run operations in turns, a batch at a time, and return the CPU time of each store for one of them."""
    time.sleep(PAUSE_S)
    before = [sum(history.store.cpu_seconds()) for history in histories]
    for done in range(0, count, BATCH):
        for history in ORDER.sample(histories, len(histories)):
            history.run(min(BATCH, count - done))
    return [(sum(history.store.cpu_seconds()) - seconds) * 1e6 / count
            for history, seconds in zip(histories, before)]


def compare_bytes(name: str, unit: str, sizes: list[float], further_count: int, held_bytes: int) -> Figure:
    young, old = sizes
    return Figure(name, unit, young / 1024, old / 1024, old / young, (old - young) / further_count,
                  held_bytes / further_count)
