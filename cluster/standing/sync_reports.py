"""Tells the other members while this node's syncs are slow, so that their timers allow for it (timers.py).

An answer that promises something waits for a sync, and its asker cannot tell that wait from a frozen process.
But the event loop runs during a sync, so the node says how long its syncs take. One that is still running
counts with its time so far: a disk that turns slow is known before the first late answer.

A node with a quick disk sends nothing. A report runs out unless it is repeated. A disk that has failed
(disk.py) counts as quick, since nobody shall wait for it.
"""

from typing import Any

from cluster.standing.disk import HANG_MS, DiskJudge
from cluster.standing.format import SYNC_TIME, Kind, send
from cluster.timing.timers import QUICK_SYNC_MS

LONGEST_PERIOD_MS = 3000       # for which one long sync counts
REPEAT_MS, EXPIRY_MS = 1000, 3000
CHANGE = 1.25                  # the factor by which a time has to differ to be reported at once


class SyncReports:
    def __init__(self, coordinator: Any, judge: DiskJudge) -> None:
        self.env, self.roster, self.judge = coordinator.env, coordinator.roster, judge
        self.others: list[int] = []
        self.longest_ms = self.longest_until_ms = 0        # of the syncs that were seen running
        self.own_ms = self.repeat_ms = 0                   # as last reported; 0 for a quick disk
        self.until_ms: dict[int, int] = {}                 # member -> when its report runs out

    def tick(self) -> None:
        self.look()
        for member, until_ms in list(self.until_ms.items()):
            if self.env.monotonic_ms >= until_ms:
                self.hear(member, 0)

    def look(self) -> None:
        """Report a change. Call it often while somebody waits for a sync."""
        sync_ms, now_ms = self.measure_ms(), self.env.monotonic_ms
        if not (sync_ms or self.own_ms) or (
                self.own_ms / CHANGE < sync_ms < self.own_ms * CHANGE and now_ms < self.repeat_ms):
            return
        self.own_ms, self.repeat_ms = sync_ms, now_ms + REPEAT_MS
        self.env.timers.use_sync_time(self.roster.me, sync_ms)
        for member in filter(self.roster.is_alive, self.others):
            send(self.env, member, Kind.FLUSH, flags=SYNC_TIME, annotation=sync_ms)

    def measure_ms(self) -> int:
        """Return the time that a sync may be expected to take, or 0 if no timer has to allow for it."""
        if not self.roster.defaults.wait_for_sync or self.judge.cause:
            return 0
        running_ms, now_ms = self.env.running_sync_ms(), self.env.monotonic_ms
        if running_ms >= self.longest_ms or now_ms >= self.longest_until_ms:
            self.longest_ms, self.longest_until_ms = running_ms, now_ms + LONGEST_PERIOD_MS
        sync_ms: int = max(self.longest_ms, self.env.sync_usec // 1000)
        return min(sync_ms, HANG_MS) if sync_ms > QUICK_SYNC_MS else 0

    def hear(self, member: int, sync_ms: int) -> None:
        self.env.timers.use_sync_time(member, min(sync_ms, HANG_MS))
        if sync_ms:
            self.until_ms[member] = self.env.monotonic_ms + EXPIRY_MS
        else:
            self.until_ms.pop(member, None)
