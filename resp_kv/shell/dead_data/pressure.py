"""Reclaims dead data before the disk is full, when the pace of the background work would be too slow.

The disk is *short* when it has less room than the data takes. A merge of levels then soon no longer fits, and
regular surveys rest too long for a fast writer. So whenever a quarter of the remaining room has gone, the
memtable is flushed, and all wasteful tables are rewritten at the priority of clients. A disk that fills with
live data costs only a few such passes, and one that stays as it is costs none.
"""

import asyncio
from typing import Any

from engine.garbage.survey import GARBAGE_SHARE
from resp_kv.dead_data import DeadData
from resp_kv.shell.dead_data.reclamation import Reclamation
from resp_kv.shell.storage.reclaimer import Pass

ROOM_SHARE = 0.75                  # of the room after the last pass, below which the next one is due
GARBAGE_SHARE_MIN = 0.05
GAIN_BYTES_MIN = 1 << 20
REPAIR_REST_MAX = 64               # times as long as the last reclamation took


class Pressure:
    """`space` is the DiskSpace, which takes over when the disk is full."""

    def __init__(self, space: Any, reclamation: Reclamation) -> None:
        self.space, self.reclamation = space, reclamation
        self.background, self.reclaimer = reclamation.background, reclamation.reclaimer
        self.is_due = asyncio.Event()
        self.most_room_bytes = 0           # since the last pass began
        self.reclaimable_bytes = 0         # by the last estimate
        self.repair_rest = 1
        self.expected_freed_bytes = 0.0    # what the count of freed bytes reaches if the last rounds help
        space.on_growth = self.look
        reclamation.estimator.on_estimate = self.on_estimate

    def look(self) -> None:
        room = self.space.room_bytes()
        self.most_room_bytes = max(self.most_room_bytes, room)
        if room < ROOM_SHARE * self.most_room_bytes and room < self.space.used_bytes():
            self.reclamation.estimator.is_needed = True
            self.is_due.set()

    def on_estimate(self, estimate: DeadData) -> None:
        """Data also dies as time passes, without any write that would start a pass."""
        room, used = self.space.room_bytes(), self.space.used_bytes()
        has_grown = estimate.reclaimable_bytes >= self.reclaimable_bytes + GAIN_BYTES_MIN
        if has_grown or estimate.reclaimable_bytes < self.reclaimable_bytes:
            self.reclaimable_bytes = estimate.reclaimable_bytes
        if has_grown:
            self.reclaimer.look_again()
            if self.space.store.is_full:
                self.space.note_garbage()
        if room >= used:
            return
        self.reclamation.estimator.is_needed = True
        worthwhile = max(GAIN_BYTES_MIN, GARBAGE_SHARE_MIN * used, (1 - ROOM_SHARE) * room)
        if has_grown and estimate.reclaimable_bytes >= worthwhile:
            self.is_due.set()
        if estimate.awaiting_bytes >= worthwhile and estimate.waits_for == "repair":
            self.hasten_proof(estimate.awaiting_bytes)

    def hasten_proof(self, awaiting_bytes: int) -> None:
        """The rest doubles after each run that has freed little, or rounds in vain would never end."""
        last = self.reclamation
        has_helped = last.freed_bytes >= self.expected_freed_bytes
        rest = 1 if has_helped else min(REPAIR_REST_MAX, 2 * self.repair_rest)
        if not last.is_running and last.loop.time() >= last.ended_s + rest * last.took_s:
            self.repair_rest = rest
            self.expected_freed_bytes = last.freed_bytes + GARBAGE_SHARE * awaiting_bytes
            last.start(self.garbage_share())

    def garbage_share(self) -> float:
        """The less room is left, the less garbage makes a table worth a rewrite."""
        share: float = self.space.room_bytes() / max(1, self.space.used_bytes())
        return min(GARBAGE_SHARE, max(GARBAGE_SHARE_MIN, share))

    async def relieve_forever(self) -> None:
        while not self.background.stopping:
            await self.is_due.wait()
            self.is_due.clear()
            self.most_room_bytes = self.space.room_bytes()
            if not self.space.store.is_full:
                self.background.lacks_room = True
                await self.reclaimer.reclaim_all(Pass(self.garbage_share()))
                self.background.lacks_room = False
