"""KV.RECLAIM: frees all dead data of this node that can go, without the rests of the background work.

    estimating   what is dead
    compacting   on a cluster, first the tables with much garbage, since repair needs room on a full disk
    repairing    the rounds that the proof needs, for the partitions whose replicas are all there
    compacting   twice, since a tombstone can go only after what it hides

All of it is work that the node also does by itself, so it may end at any moment, and stores no state.
"""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from engine.garbage.survey import GARBAGE_SHARE
from resp_kv.shell.dead_data.estimator import Estimator
from resp_kv.shell.dead_data.proof import Proof
from resp_kv.shell.dead_data.replicas import Replicas
from resp_kv.shell.storage.reclaimer import Pass

THOROUGH_SHARE = 0.01              # of garbage, for which an operator's request rewrites a table
LOOK_S = 0.1
MARKERS_S_MAX = 5.0                # of waiting until the strings that have just expired may shrink
RESTING = ("idle", "done", "stopped")


class Reclamation:
    """`spawn` runs a coroutine beside everything else."""

    def __init__(self, estimator: Estimator, spawn: Callable[[Coroutine[Any, Any, None]], None]) -> None:
        self.estimator, self.reclaimer, self.spawn = estimator, estimator.reclaimer, spawn
        self.background, self.loop = estimator.background, estimator.loop
        self.stage = "idle"
        self.work: Pass | Proof | None = None
        self.requested_share: float | None = None      # of the run that has yet to begin
        self.is_stopped = False
        self.freed_bytes = 0               # by all runs since the node's start
        self.took_s = self.ended_s = 0.0

    @property
    def is_running(self) -> bool:
        return self.stage not in RESTING

    def start(self, share: float = THOROUGH_SHARE) -> None:
        """Requests during a run share one further run, which covers what has died meanwhile."""
        self.requested_share = share
        if not self.is_running:
            self.stage = "estimating"
            self.spawn(self.run())

    def stop(self) -> None:
        """The rewrite and the rounds that are under way still end."""
        self.requested_share = None
        self.is_stopped = True

    def progress(self) -> dict[str, int | str]:
        done, total = (0, 0) if self.work is None else (self.work.done, self.work.total)
        errors = self.estimator.engine.schedule.errors.values()
        return {"running": int(self.is_running), "stage": self.stage, "done": done, "total": total,
                "freed_bytes": self.freed_bytes, "error": "; ".join(map(str, errors))}

    def should_end(self) -> bool:
        return self.is_stopped or bool(self.background.stopping)

    async def run(self) -> None:
        began_s, outcome = self.loop.time(), "stopped"
        try:
            while (share := self.requested_share) is not None:
                self.requested_share = None
                self.is_stopped = False
                await self.reclaim(share)
            if not self.should_end():
                outcome = "done"
        finally:
            self.enter(outcome)
            self.ended_s = self.loop.time()
            self.took_s = self.ended_s - began_s

    async def reclaim(self, share: float) -> None:
        estimator = self.estimator
        await estimator.refresh()
        before = estimator.logged_less_stored
        if estimator.replicas is not None:
            await self.release_held(estimator.replicas)
        if await self.compact(share):
            await self.compact(share)
        self.enter("estimating")
        if not self.background.stopping:   # replaced files are removed by these threads, in turn
            await self.loop.run_in_executor(self.background.compactors, lambda: None)
        await estimator.refresh()
        self.freed_bytes += max(0, estimator.logged_less_stored - before)

    async def release_held(self, replicas: Replicas) -> None:
        proof, end_s = Proof(replicas, self.loop.time()), self.loop.time() + MARKERS_S_MAX
        began_ms = self.estimator.clock.now_ms
        while replicas.expiry_ms() < began_ms and self.loop.time() < end_s and not self.should_end():
            await asyncio.sleep(LOOK_S)
        await self.compact(GARBAGE_SHARE)
        estimate = await self.estimator.refresh()      # tombstones may have been too small a share to be seen
        if not estimate.awaiting_bytes and not estimate.held.get("hints"):
            return
        self.enter("repairing", proof)
        while not self.should_end() and proof.advance(self.loop.time()):
            await asyncio.sleep(LOOK_S)

    async def compact(self, share: float) -> bool:
        """Return whether a table was replaced."""
        work = Pass(share, table_bytes_min=0, should_end=self.should_end)
        self.enter("compacting", work)
        return not self.should_end() and bool(await self.reclaimer.reclaim_all(work))

    def enter(self, stage: str, work: Pass | Proof | None = None) -> None:
        self.stage, self.work = stage, work
