"""Finds out whether the disk works, and lets the engine go on when it works again.

The engine's calls show on a gauge (engine/files/disk_gauge.pyx). A node whose keys are all in memory makes no
reads, and one that has given up its work makes few calls at all. So a thread probes the disk:

    every second       one page of some table, past the page cache
    after an error     the read that has failed, or a write and a sync, until that succeeds

A read that goes on failing while others succeed is a bad sector, and the rest of the disk stays in use.

This is the Disk of cluster/standing/disk.py, which decides what a member does. A single node only says what
is wrong, in its log and in INFO.
"""

import asyncio
import logging
import os
import random
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from queue import SimpleQueue
from typing import Any

from cluster.standing.disk import HANG_MS, SLOW_MS, Condition, Operation, waiting_for
from engine.errors import BrokenInvariant, LogNotWritten, WriteRefused
from engine.files.disk_gauge import READ, DiskGauge, is_disk_error
from resp_kv.shell.periodic import until_next

log = logging.getLogger("resp_kv.background")

PROBE_S, RETRY_S = 1.0, 0.25
NAMED_WAIT_MS = 3000           # such a wait is named even where no other disk is quicker


class Prober:
    """Runs `probe()` on a thread of its own, which may hang. Requests during a probe share the next one."""

    def __init__(self, loop: Any, probe: Callable[[], None]) -> None:
        self.loop, self.probe = loop, probe
        self.requests: SimpleQueue[Callable[[], None]] = SimpleQueue()
        self.thread: threading.Thread | None = None
        self.waiting = 0

    def request(self, then: Callable[[], None]) -> None:
        """Call `then` on the loop, after a probe that begins now or later."""
        if self.thread is None:
            self.thread = threading.Thread(target=self.work, name="disk probe", daemon=True)
            self.thread.start()
        self.waiting += 1
        self.requests.put(then)

    def work(self) -> None:
        while True:
            callbacks = [self.requests.get()]
            callbacks += [self.requests.get() for _ in range(self.requests.qsize())]
            self.probe()
            with suppress(RuntimeError):   # the loop has ended
                self.loop.call_soon_threadsafe(self.finish, callbacks)

    def finish(self, callbacks: list[Callable[[], None]]) -> None:
        self.waiting -= len(callbacks)
        for then in callbacks:
            then()


class DiskHealth:
    """A member sets `verdict`, which returns the cause for which it has given up its work."""

    def __init__(self, gauge: DiskGauge, background: Any) -> None:
        self.gauge, self.background = gauge, background
        self.engine, self.driver, self.loop = background.engine, background.driver, background.loop
        self.reader, self.writer = Prober(self.loop, self.probe_reads), Prober(self.loop, self.probe_writes)
        self.verdict: Callable[[], str] = str
        self.place: tuple[str, int] | None = None          # that the next probe reads
        self.is_unreadable = False                         # the last probe has failed there
        self.checked_s, self.logged = 0.0, ""

    def fault(self) -> str:
        """Return what is wrong with the disk, or ""."""
        waits_ms = self.gauge.longest_waits()
        longest_ms = max(waits_ms)
        return self.error() or self.verdict() or (
            waiting_for(waits_ms.index(longest_ms), longest_ms) if longest_ms >= NAMED_WAIT_MS else "")

    def error(self) -> str:
        if self.engine.poison is not None:
            return str(self.engine.poison)
        for (operation, path, offset, _), code in list(self.gauge.errors.items()):
            where = f" at byte {offset}" if operation == READ else ""
            return f"a {Operation(operation).name.lower()} of {path}{where} failed ({os.strerror(code)})"
        return ""

    # -- for the judge ------------------------------------------------------------------------

    def condition(self) -> Condition:
        if self.gauge.errors and self.loop.time() > self.checked_s + RETRY_S:  # is it more than one block?
            self.check_reads()
        waits_ms = tuple(map(max, self.gauge.longest_waits(), self.gauge.take_owner_waits()))
        is_useless = self.is_unreadable or isinstance(self.engine.poison, LogNotWritten)
        return Condition(self.error(), is_useless, waits_ms)

    def probe(self, operation: int, then: Callable[[], None]) -> None:
        if operation == READ:
            self.choose_place()
        (self.reader if operation == READ else self.writer).request(partial(self.as_turn, then))

    def as_turn(self, then: Callable[[], None]) -> None:
        if not self.background.stopping:
            self.driver.begin_outside()
            then()
            self.driver.finish_outside()

    def refuse_reads(self, refuses: bool) -> None:
        self.gauge.refuses_reads = refuses
        self.background.refuse_reads(refuses)
        self.driver.environment.walker.refuses = refuses
        self.engine.cache.forget_failed_reads()

    def note_usual(self, wait_ms: int) -> None:
        self.gauge.patience_ms, self.gauge.is_usually_slow = max(HANG_MS, wait_ms), wait_ms >= SLOW_MS

    # -- regular work -------------------------------------------------------------------------

    async def watch_forever(self) -> None:
        while not self.background.stopping:
            await asyncio.sleep(RETRY_S if self.error() else until_next(self.loop, PROBE_S))
            self.report()
            self.check_reads()
            if not self.writer.waiting and (self.failed_writes() or self.is_log_unwritten()):
                self.writer.request(self.retry_log)

    def check_reads(self) -> None:
        self.checked_s = self.loop.time()
        if not self.reader.waiting and self.choose_place():
            self.reader.request(self.engine.cache.forget_failed_reads)

    def report(self) -> None:
        fault = self.fault()
        if fault and not self.logged:
            cause = "" if isinstance(self.engine.poison, BrokenInvariant) else "the disk has failed: "
            log.error("%s: %s%s", self.engine.path, cause, fault)
        elif self.logged and not fault:
            log.warning("%s: the disk works again", self.engine.path)
        self.logged = fault

    def is_log_unwritten(self) -> bool:
        return isinstance(self.engine.poison, LogNotWritten)

    def retry_log(self) -> None:
        if self.is_log_unwritten() and not self.failed_writes() and not self.background.stopping:
            with suppress(WriteRefused, OSError):
                self.engine.retry_log()

    def choose_place(self) -> bool:
        """Pick the page that the next probe reads, and return whether there is anything to read."""
        tables = list(self.engine.version.tables())
        table = random.choice(tables) if tables else None
        self.place = table and (table.path, random.randrange(table.file_bytes))
        return bool(tables or self.gauge.errors or self.is_unreadable)

    # -- the threads --------------------------------------------------------------------------

    def failed_writes(self) -> list[tuple[int, str, int, int]]:
        return [call for call in list(self.gauge.errors) if call[0] != READ]

    def probe_reads(self) -> None:
        """A bad sector may take seconds to fail, so the first one ends the retries."""
        place, failed = self.place, [call for call in list(self.gauge.errors) if call[0] == READ]
        error = place and self.read_error(*place, 1)
        for call in failed:
            if self.read_error(*call[1:]):
                break
            del self.gauge.errors[call]
        if place and error and not self.gauge.errors:
            self.gauge.note_error(READ, error, place[1], 1)
        self.is_unreadable = bool(place and error and not any(
            path == place[0] and offset <= place[1] < offset + count for _, path, offset, count in failed))

    def read_error(self, path: str, offset: int, count: int) -> OSError | None:
        try:
            self.gauge.try_read(path, offset, count)
        except OSError as error:
            return error if is_disk_error(error) else None
        return None

    def probe_writes(self) -> None:
        failed = self.failed_writes()
        try:
            self.gauge.try_write(self.engine.path)
        except OSError as error:
            if is_disk_error(error):
                return
        for call in failed:
            del self.gauge.errors[call]
