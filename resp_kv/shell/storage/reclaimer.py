"""Gives back the space of deleted and expired data, by surveys of the engine (engine/garbage/survey.py).

A survey and the rewrites that follow it take at most a tenth of the time. Under heavy writing the engine's
regular compactions do most of this work, so the bar for a rewrite is higher then.

An idle node of a cluster still writes the proofs of its repair rounds. These may release garbage, but seldom
do. So they cause a pass over all tables only at intervals that grow with the data.
"""

import asyncio
import logging
from collections.abc import Callable
from typing import Any

from engine.garbage.survey import GARBAGE_SHARE, Survey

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
        survey = await self.run_survey(
            self.last_table, BUSY_GARBAGE_SHARE if is_busy else GARBAGE_SHARE, flushes=not is_busy)
        self.last_table = survey.last
        if is_busy:
            self.surveyed = None           # look again with the lower bar
        if not survey.finish():
            return False
        self.surveyed = None               # a step may fail
        await self.wait_for_rewrites()
        return True

    def begin_pass(self) -> bool:
        """Return whether a pass over all tables is due, and if so, note that it begins."""
        engine, now_s = self.engine, self.loop.time()
        state = self.count_writes(), engine.layout, self.shared.expired, tuple(engine.view.range_deletes)
        pause_s = min(QUIET_S_MAX, engine.stats()["table_bytes"] // QUIET_BYTES_PER_S)
        if state == self.surveyed and (
                engine.written_position == self.surveyed_position or now_s < self.surveyed_s + pause_s):
            return False
        self.surveyed, self.surveyed_position, self.surveyed_s = state, engine.written_position, now_s
        return True

    async def reclaim_all(self, share: float) -> bool:
        """For a full disk: flush, and without a rest rewrite every table of which this share is garbage.
        Return whether a table was replaced."""
        counters, after = self.engine.schedule.counters, 0
        compactions = counters["compactions"]
        await self.wait_for_steps()
        if not self.background.stopping:
            self.engine.try_seal()
        await self.wait_for_steps()
        async with self.surveying:
            while not self.background.stopping:
                survey = await self.run_survey(after, share, flushes=False)
                survey.finish()
                await self.wait_for_steps()
                if not (after := survey.last):
                    break
        return bool(counters["compactions"] != compactions)

    async def run_survey(self, after: int, share: float, *, flushes: bool) -> Survey:
        self.survey = survey = Survey(
            self.engine, *self.background.limits(), after=after, flushes=flushes, share=share,
            wall_ms=0 if self.hasten_repair is None else self.shared.clock.now_ms)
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

    async def wait_for_steps(self) -> None:
        self.background.step_soon()
        while self.background.steps_running:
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
