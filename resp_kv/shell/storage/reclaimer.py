"""Gives back the space of deleted and expired data, by surveys of the engine (engine/garbage/survey.py).

A survey and the rewrites that follow it take at most a tenth of the time. While clients write, the engine's
regular compactions do most of this work. So nothing is rewritten then before a fifth of all tables is dead,
and under heavy writing the bar for each table is higher, too.

An idle node of a cluster still writes the proofs of its repair rounds. These may release garbage, but seldom
do. So they cause a pass over all tables only at intervals that grow with the data.
"""

import asyncio
import logging
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from engine.garbage.survey import GARBAGE_SHARE, TABLE_BYTES_MIN, Survey

log = logging.getLogger("resp_kv.background")

PERIOD_S = 5.0
REST = 10                      # times as long as the last survey and its rewrites took
IDLE_REST = 200                # the same after a survey that has found nothing
IDLE_S_MAX = 30.0
LOOK_S = 0.1
URGENT_LOOK_S = 0.01
BUSY_BYTES_PER_S = 4 << 20     # of the log
BUSY_GARBAGE_SHARE = 0.5
SLOTS = 4096                   # of the block cache, cleaned in one turn
HELD_BYTES_MIN = 2 << 20
QUIET_BYTES_PER_S = 10 << 20   # of tables that are surveyed where only the node's own records change
QUIET_S_MAX = 600.0


@dataclass
class Pass:
    """One pass of `reclaim_all`, which rewrites each table of which this `share` is garbage. `done` and
    `total` count the bytes of tables. Passes that follow each other closely set `is_brief`, and do not look
    for what repair holds back."""

    share: float
    table_bytes_min: int = TABLE_BYTES_MIN
    should_end: Callable[[], bool] = lambda: False
    is_brief: bool = False
    done: int = 0
    total: int = 0


class Reclaimer:
    """On a cluster, set `hasten_repair`: it is called while much garbage waits for a repair round. Also
    set `count_writes`, to something that the node's own records do not change."""

    def __init__(self, engine: Any, background: Any, shared: Any) -> None:
        self.engine, self.background, self.shared = engine, background, shared
        self.loop: asyncio.AbstractEventLoop = background.loop
        self.hasten_repair: Callable[[], None] | None = None
        self.count_writes: Callable[[], int] = lambda: engine.written_position
        self.survey: Survey | None = None
        self.surveying = asyncio.Lock()
        self.last_table = 0
        self.position, self.position_s = engine.written_position, self.loop.time()
        self.complaint = ""
        self.cleaned: object = None        # the steps that had ended when the caches were last cleaned
        self.surveyed: object = None       # the state in which the last pass over all tables began
        self.surveyed_position, self.surveyed_s = 0, 0.0
        self.surveyed_writes = self.count_writes()

    async def run_forever(self) -> None:
        rest_s = PERIOD_S
        while True:
            await asyncio.sleep(rest_s)
            if self.background.stopping:
                return
            began_s = self.loop.time()
            async with self.surveying:
                found = await self.reclaim()
            took_s = self.loop.time() - began_s
            await self.clean_caches()
            is_idle = not found and not self.last_table
            rest_s = max(PERIOD_S, REST * took_s, min(IDLE_S_MAX, IDLE_REST * took_s) if is_idle else 0)

    async def reclaim(self) -> bool:
        """Run one survey and wait for the steps that it asks for. Return whether there were any."""
        if self.background.steps_running or self.background.held:
            return False
        if not self.last_table and not self.begin_pass():
            return False
        is_busy = self.log_rate() > BUSY_BYTES_PER_S
        is_written, self.surveyed_writes = self.count_writes() != self.surveyed_writes, self.count_writes()
        survey = await self.run_survey(
            self.last_table, BUSY_GARBAGE_SHARE if is_busy else GARBAGE_SHARE, flushes=not is_busy,
            total_share=GARBAGE_SHARE if is_written else 0)
        self.last_table = survey.last
        if is_busy or survey.has_left_garbage:
            self.surveyed = None           # look again with the lower bar
        if not survey.finish():
            return False
        self.surveyed = None               # a step may fail
        await self.wait_for_rewrites()
        return True

    def begin_pass(self) -> bool:
        """Return whether a pass over all tables is due, and if so, note that it begins."""
        engine, now_s = self.engine, self.loop.time()
        state = self.state()
        pause_s = min(QUIET_S_MAX, engine.stats()["table_bytes"] // QUIET_BYTES_PER_S)
        is_still = engine.written_position == self.surveyed_position and not self.may_shrink()
        if state == self.surveyed and (is_still or now_s < self.surveyed_s + pause_s):
            return False
        self.surveyed, self.surveyed_position, self.surveyed_s = state, engine.written_position, now_s
        return True

    def may_shrink(self) -> bool:
        """Return whether a member's tables have expired records. They become markers by time alone: only
        one replica counts an expiry, and no proof is written while another is absent."""
        return self.hasten_repair is not None and any(
            table.properties.expiring and table.properties.least_deadline_ms <= self.shared.clock.now_ms
            for table in self.engine.version.tables())

    def state(self) -> object:
        """Return something that changes with the data, but not with the node's own records."""
        engine = self.engine
        return self.count_writes(), engine.layout, self.shared.expired, tuple(engine.view.range_deletes)

    def look_again(self) -> None:
        """Make a pass due, although nothing was written."""
        self.surveyed = None

    async def reclaim_all(self, work: Pass) -> bool:
        """Flush, and rewrite the wasteful tables without a rest. Return whether a table was replaced.

        It waits only for its own steps, since under heavy writing some step always runs."""
        counters, after = self.engine.schedule.counters, 0
        compactions = counters["compactions"]
        await self.flush()
        sizes = {table.number: table.file_bytes for table in self.engine.version.tables()}
        work.total = sum(sizes.values())
        while True:
            async with self.surveying:
                if self.background.stopping or work.should_end():
                    break
                after = await self.rewrite_some(work, after, sizes)
            if not after:
                break
        return bool(counters["compactions"] != compactions)

    async def flush(self) -> None:
        sequence = self.engine.stats()["sequence"]
        await self.wait_for_steps(lambda: self.engine.view.sealed is None or self.has_flushed(sequence))
        if not self.background.stopping and not self.has_flushed(sequence):
            self.engine.try_seal()
            await self.wait_for_steps(lambda: self.has_flushed(sequence))

    def has_flushed(self, sequence: int) -> bool:
        return bool(self.engine.schedule.flushed_sequence >= sequence)

    async def rewrite_some(self, work: Pass, after: int, sizes: dict[int, int]) -> int:
        """Run one survey of a pass, and its rewrites. Return where the next one goes on, or 0."""
        survey = await self.run_survey(after, work.share, flushes=False, table_bytes_min=work.table_bytes_min,
                                       is_brief=work.is_brief)
        # Rewriting a table that a checkpoint shares takes more space, so the lower bar is not for those.
        survey.wasteful -= {table.number for table in survey.tables if table.number in survey.wasteful
                            and survey.shares[table.number] < GARBAGE_SHARE and is_linked(table)}
        survey.finish()
        schedule = self.engine.schedule
        surveyed = sum(size for number, size in sizes.items() if not survey.last or number <= survey.last)

        def is_over() -> bool:
            left = survey.wasteful.intersection(table.number for table in self.engine.version.tables())
            work.done = surveyed - sum(sizes.get(number, 0) for number in left)
            return not left or work.should_end()

        await self.wait_for_steps(is_over)
        if work.should_end():
            schedule.note_wasteful(())
        return survey.last

    async def run_survey(self, after: int, share: float, *, flushes: bool,
                         table_bytes_min: int = TABLE_BYTES_MIN, is_brief: bool = False,
                         total_share: float = 0.0) -> Survey:
        self.survey = survey = Survey(
            self.engine, *self.background.limits(), after=after, flushes=flushes, share=share,
            table_bytes_min=table_bytes_min, is_brief=is_brief, total_share=total_share,
            wall_ms=0 if self.hasten_repair is None or is_brief else self.shared.clock.now_ms)
        await self.loop.run_in_executor(self.background.compactors, survey.run)
        self.survey = None
        if survey.error is not None and str(survey.error) != self.complaint:
            self.complaint = str(survey.error)
            log.warning("cannot look for dead records: %s", survey.error)
        surveyed_bytes = sum(table.file_bytes for table in survey.tables)
        if self.hasten_repair is not None and not survey.aborted and (
                survey.held_bytes >= max(HELD_BYTES_MIN, GARBAGE_SHARE * surveyed_bytes)):
            self.hasten_repair()
            self.surveyed_s = -QUIET_S_MAX         # look again after the next proof
        return survey

    async def wait_for_steps(self, is_over: Callable[[], bool] = lambda: False) -> None:
        """Wait until no step is left that can run, or until `is_over`."""
        self.background.step_soon()
        while not is_over() and (self.background.steps_running or self.background.held):
            await asyncio.sleep(URGENT_LOOK_S)

    async def wait_for_rewrites(self) -> None:
        self.background.step_soon()
        while any(step.kind == "flush" or (step.kind == "compaction" and step.choice.reason == "wasteful")
                  for step in self.background.running_steps):
            await asyncio.sleep(LOOK_S)

    async def clean_caches(self) -> None:
        """Free what the caches hold of replaced tables and records, or they would grow to their limit on a
        small store, too."""
        engine, slot = self.engine, 0
        if engine.schedule.counters == self.cleaned:
            return
        self.cleaned = dict(engine.schedule.counters)
        engine.records.release_if_stale()
        while not self.background.stopping:
            slot = engine.cache.evict_others({table.number for table in engine.version.tables()}, slot, SLOTS)
            if not slot:
                return
            await asyncio.sleep(0.001)

    def log_rate(self) -> float:
        """Return the bytes a second that were logged since the last call."""
        position, since_s = self.position, self.position_s
        self.position, self.position_s = self.engine.written_position, self.loop.time()
        return float(self.position - position) / max(self.position_s - since_s, LOOK_S)

    def stop(self) -> None:
        if self.survey is not None:
            self.survey.aborted = True


def is_linked(table: Any) -> bool:
    """Return whether a checkpoint or a backup shares a table's file, whose removal then frees nothing."""
    try:
        return os.stat(table.path).st_nlink > 1
    except OSError:
        return False                       # the compaction will report it
