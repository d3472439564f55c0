"""Keeps the estimate of dead data current, so that INFO and the error of a full disk never wait for one.

A new sample is taken only if something has happened that may change the result: a write, a flush or
compaction, a deadline, a proof of repair, or a change of the kept files. So an idle node takes none.
"""

import asyncio
import time
import weakref
from collections.abc import Callable
from typing import Any

from engine.garbage.survey import ENDLESS
from resp_kv.dead_data import KINDS, DeadData
from resp_kv.eviction.shares import Contents
from resp_kv.shell.dead_data.kept_files import last_changes
from resp_kv.shell.dead_data.replicas import Replicas
from resp_kv.shell.dead_data.sample import Sample, log_bytes
from resp_kv.shell.periodic import until_next

LOOK_S = 2.0
CPU_REST = 200                     # times the CPU time of a sample: half a percent of one thread
UNWATCHED_CPU_REST = 1000          # the same while writes go on, and nobody needs the estimate
WALL_REST, WALL_REST_S_MAX = 10, 60.0      # the same for its duration, which a slow disk prolongs
RETRY_MS = 60_000                  # after a sample that could not read everything


class Estimator:
    """On a cluster, set `replicas`. `on_estimate` is called after each regular estimate. Whoever keeps a
    snapshot for long adds the engine's version to `pinned`. `contents` divides the last estimate as eviction
    needs it, for the physical databases whose byte in `caches` is not 0."""

    def __init__(self, reclaimer: Any) -> None:
        self.reclaimer, self.engine, self.background = reclaimer, reclaimer.engine, reclaimer.background
        self.loop: asyncio.AbstractEventLoop = reclaimer.loop
        self.clock = reclaimer.shared.clock
        self.replicas: Replicas | None = None
        self.on_estimate: Callable[[DeadData], None] = lambda estimate: None
        self.pinned: weakref.WeakSet[Any] = weakref.WeakSet()
        self.sampling = asyncio.Lock()
        self.sizes = DeadData()
        self.caches, self.contents = b"", Contents()
        self.sampled: object = None        # the state in which the last sample began
        self.sampled_limits = (0, 0)
        self.outdated_ms = ENDLESS         # when time alone may change the result
        self.rested_s = self.unwatched_rested_s = 0.0
        self.is_needed = False             # since the last sample: somebody has asked, or the disk is short
        self.looked_position = 0           # of the log, at the last look
        self.count, self.cpu_s = 0, 0.0    # of all samples
        self.logged_less_stored = 0        # grows by whatever is freed

    def latest(self) -> DeadData:
        """Return the sizes of the last estimate, with what holds them now."""
        return self.sizes if self.replicas is None else self.replicas.explain(self.sizes)

    def summary(self) -> str:
        return self.latest().summary()

    def stats(self) -> dict[str, int | str]:
        self.is_needed = True
        return self.latest().fields() | {"dead_estimates": self.count,
                                         "dead_estimates_cpu_usec": int(self.cpu_s * 1e6)}

    async def run_forever(self) -> None:
        while not self.background.stopping:
            if self.has_rested() and self.is_outdated():
                self.on_estimate(await self.refresh())
            await asyncio.sleep(until_next(self.loop, LOOK_S))

    def has_rested(self) -> bool:
        is_quiet = self.engine.written_position == self.looked_position
        self.looked_position = self.engine.written_position
        now_s = self.loop.time()
        return now_s >= self.rested_s and (self.is_needed or is_quiet or now_s >= self.unwatched_rested_s)

    def is_outdated(self) -> bool:
        return self.state() != self.sampled or self.expiry_ms() >= self.outdated_ms or (
            self.sizes.awaiting_bytes > 0 and self.limits() != self.sampled_limits)

    def state(self) -> object:
        return (self.reclaimer.state(), last_changes(self.engine.path), len(self.pinned), self.caches,
                self.replicas and self.replicas.is_member)

    def expiry_ms(self) -> int:
        return int(self.clock.now_ms) if self.replicas is None else self.replicas.expiry_ms()

    def limits(self) -> tuple[int, int]:
        """Expiry events and WATCH delay a purge only for a moment, so they count as holding nothing."""
        now_ms, below_hlc = self.background.garbage()
        return now_ms, below_hlc

    async def refresh(self) -> DeadData:
        """Take a sample now, and return the estimate."""
        async with self.sampling:
            if not self.background.stopping:
                await self.take_sample()
        return self.latest()

    async def take_sample(self) -> None:
        self.sampled, self.sampled_limits = self.state(), self.limits()
        now_ms, began_s = self.clock.now_ms, self.loop.time()
        snapshot_bytes = self.snapshot_bytes()
        logged_less_stored = self.engine.written_position - self.stored_bytes() - snapshot_bytes
        is_member = self.replicas is not None and self.replicas.is_member
        sample = Sample(self.engine, self.sampled_limits, self.expiry_ms(), now_ms << 16 if is_member else 0,
                        self.caches)
        stored_bytes = self.stored_bytes()
        sample.should_end = lambda: self.background.stopping
        try:
            cpu_s = await self.loop.run_in_executor(self.background.sampler, cpu_time_of, sample.run)
        finally:
            sample.close()
        sample.sizes["snapshot"] = snapshot_bytes
        self.sizes = DeadData(int(sample.sizes["reclaimable"]),
                              {kind: int(sample.sizes[kind]) for kind in KINDS}, now_ms)
        kept = (int(sample.sizes["cached"]), int(sample.sizes["live"]), self.sizes.awaiting_bytes,
                self.sizes.held["hints"])
        self.contents = Contents(*kept, max(0, stored_bytes - sum(kept)))
        self.logged_less_stored = logged_less_stored - sample.kept_bytes
        self.outdated_ms = outdated_ms(sample)
        self.count += 1
        self.cpu_s += cpu_s
        wall_rest_s = min(WALL_REST_S_MAX, WALL_REST * (self.loop.time() - began_s))
        self.rested_s = began_s + max(CPU_REST * cpu_s, wall_rest_s)
        self.unwatched_rested_s = began_s + UNWATCHED_CPU_REST * cpu_s
        self.is_needed = False

    def stored_bytes(self) -> int:
        return log_bytes(self.engine) + sum(int(table.file_bytes) for table in self.engine.version.tables())

    def snapshot_bytes(self) -> int:
        sizes = {table.number: table.file_bytes for version in self.pinned for table in version.tables()}
        for table in self.engine.version.tables() if sizes else ():
            sizes.pop(table.number, None)
        return sum(sizes.values())


def outdated_ms(sample: Sample) -> int:
    """After a restart, an expired string may shrink only later. So a sample that has seen expired
    values is repeated when they are twice as old."""
    times = [sample.next_deadline_ms or ENDLESS]
    if sample.last_deadline_ms:
        times.append(2 * sample.now_ms - sample.last_deadline_ms)
    if sample.is_partial:
        times.append(sample.now_ms + RETRY_MS)
    return min(times)


def cpu_time_of(work: Callable[[], None]) -> float:
    began_s = time.thread_time()
    work()
    return time.thread_time() - began_s
