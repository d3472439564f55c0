"""Drives a server's ExpiryTracker: its scans in a thread, its timers in short turns of the loop."""

import asyncio
import logging
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from resp_kv.messages.observers import EXPIRED_AT_ONCE
from resp_kv.shell.expiry.tracker import WINDOW_MS_MIN, ExpiryTracker

log = logging.getLogger("resp_kv.expiry")

BACKLOG_PAUSE_S = 0.001        # between two turns while more timers are due
BEHIND_MS, TIMERS_WHEN_BEHIND = 10_000, 1000       # longer turns, so that writers cannot outrun the timers
PURGE_DELAY_MS_MAX = 600_000   # expired records wait so long for their timers, and no longer fill the disk
WINDOW_PER_SCAN = 100          # a window lasts so many times as long as its scan took, if the queue has room


class ExpiryService:
    """`observers` are the Node's: they take the expired keys from the tracker."""

    def __init__(self, loop: asyncio.AbstractEventLoop, tracker: ExpiryTracker, driver: Any,
                 observers: Any) -> None:
        self.loop, self.tracker, self.driver, self.observers = loop, tracker, driver, observers
        self.pool = ThreadPoolExecutor(1, "expiry")
        self.scan: Any = None
        self.next_turn: asyncio.TimerHandle | None = None
        self.stopping = False

    def tick(self) -> None:
        """Call this within a turn, `hz` times a second."""
        if self.stopping:
            return
        self.start_scan()
        is_behind = self.observers.node.now_ms - self.tracker.purge_ms > BEHIND_MS
        has_more = self.observers.expire_keys(TIMERS_WHEN_BEHIND if is_behind else EXPIRED_AT_ONCE)
        if self.tracker.waits_for_disk:
            self.driver.send_to_disk()
        if has_more and self.next_turn is None:
            self.next_turn = self.loop.call_later(BACKLOG_PAUSE_S, self.take_turn)

    def purge_ms(self) -> int:
        """Return the time up to which compaction may drop expired records."""
        return max(self.tracker.purge_ms, int(self.observers.node.now_ms) - PURGE_DELAY_MS_MAX)

    def take_turn(self) -> None:
        self.next_turn = None
        if not self.stopping:
            self.driver.begin_outside()
            self.tick()
            self.driver.finish_outside()

    def start_scan(self) -> None:
        scan = self.tracker.begin_scan()
        if scan is not None:
            self.scan, began_s = scan, self.loop.time()
            self.loop.run_in_executor(self.pool, scan.run).add_done_callback(lambda _: self.end_scan(began_s))

    def end_scan(self, began_s: float) -> None:
        if self.scan.error is not None:
            log.warning("some keys that expire will not be counted or announced: %s", self.scan.error)
        self.scan = None
        took_ms = int((self.loop.time() - began_s) * 1000)
        self.tracker.window_ms = max(WINDOW_MS_MIN, took_ms * WINDOW_PER_SCAN)
        self.tracker.end_scan()

    async def stop(self) -> None:
        """End a scan that is under way, and wait for it."""
        self.stopping = True
        if self.scan is not None:
            self.scan.aborted = True
        await self.loop.run_in_executor(None, self.pool.shutdown)
