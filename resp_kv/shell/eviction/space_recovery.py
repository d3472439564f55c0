"""Turns evictions into free space, without the rests of the regular background work.

An eviction only writes a tombstone. The value goes when its table is rewritten, and on a cluster the
tombstone goes after two repair rounds.
"""

import asyncio
from collections.abc import Callable
from typing import Any

from resp_kv.shell.dead_data.proof import OneRoundEach
from resp_kv.shell.storage.reclaimer import Pass

GARBAGE_SHARE, GARBAGE_SHARE_MIN = 0.25, 0.02      # of a table that is worth a rewrite
SHARE_RISE, SHARE_FALL = 1.5, 0.7                  # after a pass that has replaced a table, or none
OVERSIZE = 6                       # times the size of new tables
REST_S = 0.02
FRUITLESS_REST, UNHURRIED_REST = 2, 10             # times as long as a pass took
URGENT_REST_S_MAX = 0.5            # since writers wait meanwhile
PROOF_LOOK_S, PROOF_PERIOD_S = 0.02, 2.0


class SpaceRecovery:
    """`on_progress` is called when space may have come back."""

    def __init__(self, server: Any, on_progress: Callable[[], None]) -> None:
        self.server, self.on_progress = server, on_progress
        self.garbage_share = GARBAGE_SHARE
        self.is_rewriting = self.is_proving = False
        self.rested_s = self.urgently_rested_s = 0.0       # when the next pass of each kind may begin
        self.unsplit_bytes = 0             # of the largest table that a split has left

    def rewrite_tables(self, *, is_urgent: bool) -> None:
        """The rest after an unhurried pass never holds up an urgent one."""
        due_s = self.urgently_rested_s if is_urgent else self.rested_s
        if not self.is_rewriting and self.server.loop.time() >= due_s:
            self.is_rewriting = True
            self.server.start(self.rewrite(is_urgent))

    def split_tables(self) -> None:
        """Rewrite the tables from before the bound, since the reserve is as large as the largest one.
        A table of level 0 would stay in one piece, and goes down by itself."""
        engine = self.server.engine
        bytes_max = max(OVERSIZE * engine.options.table_bytes_max, 2 * self.unsplit_bytes)
        if not self.is_rewriting and self.server.space.largest_table_bytes > bytes_max and (
                engine.version.level_bytes(0) <= engine.options.level0_bytes_max):
            self.is_rewriting = True
            self.server.start(self.split(bytes_max))

    def prove_deletes(self) -> None:
        if not self.is_proving:
            self.is_proving = True
            self.server.start(self.prove())

    async def rewrite(self, is_urgent: bool) -> None:
        """Dead data that is spread thinly is rewritten only when there is no other."""
        background, began_s = self.server.background, self.server.loop.time()
        background.lacks_room = is_urgent
        try:
            work = Pass(self.garbage_share if is_urgent else GARBAGE_SHARE, is_brief=True)
            has_replaced = await self.server.reclaimer.reclaim_all(work)
        finally:
            background.lacks_room = self.is_rewriting = False
        share = work.share * (SHARE_RISE if has_replaced else SHARE_FALL)
        self.garbage_share = min(GARBAGE_SHARE, max(GARBAGE_SHARE_MIN, share))
        now_s = self.server.loop.time()
        took_s = now_s - began_s
        self.rested_s = now_s + max(REST_S, UNHURRIED_REST * took_s)
        if is_urgent and not has_replaced:
            self.urgently_rested_s = now_s + min(URGENT_REST_S_MAX, max(REST_S, FRUITLESS_REST * took_s))
        self.on_progress()

    async def split(self, bytes_max: int) -> None:
        engine, reclaimer = self.server.engine, self.server.reclaimer

        def tables_left() -> list[Any]:
            return [table for table in engine.version.tables() if table.number in numbers]

        try:
            async with reclaimer.surveying:
                before = {table.number: table.file_bytes for table in engine.version.tables()}
                numbers = {number for number, size in before.items() if size > bytes_max}
                engine.schedule.note_wasteful(numbers)
                await reclaimer.wait_for_steps(lambda: not tables_left())
            self.unsplit_bytes = max((table.file_bytes for table in engine.version.tables()
                                      if table.number in numbers or table.number not in before), default=0)
        finally:
            self.is_rewriting = False
        self.on_progress()

    async def prove(self) -> None:
        loop = self.server.loop
        began_s = loop.time()
        try:
            proof = OneRoundEach(self.server.estimator.replicas, began_s)
            while not self.server.background.stopping and proof.advance(loop.time()):
                await asyncio.sleep(PROOF_LOOK_S)
            self.on_progress()
            await asyncio.sleep(began_s + PROOF_PERIOD_S - loop.time())
        finally:
            self.is_proving = False
