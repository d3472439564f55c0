"""A count that follows the store from snapshot to snapshot. Its work is done by the threads that ask for it.

The tally always describes one snapshot, the *base*, in the slots that are *known*. An update moves it to a
later snapshot by looking up the keys that were written in between. Other slots are scanned when somebody asks
for them, portion by portion, each from the base of that moment. So a long scan holds no old snapshot, and
keeps nobody waiting who asks for known slots.
"""

import os
import re
import threading
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any, NamedTuple

from cluster.placement.keys import SLOTS, run_of
from engine.errors import EngineError
from resp_kv.shell.counting.changes import Changes
from resp_kv.shell.counting.tally import Tally

Ranges = Sequence[tuple[int, int]]                 # (first, last) slots
Totals = dict[int, tuple[int, int, int]]           # see Tally.totals

PORTION_RECORDS = 50_000
KEYS_PER_THREAD_MIN = 2000
THREADS_MAX = 4
ALL_SLOTS = b"\1" * SLOTS


class Base:
    """The engine at one moment. Make it on the loop. It lasts as long as any thread refers to it."""

    def __init__(self, engine: Any) -> None:
        self.snapshot, self.view = engine.snapshot(), engine.view

    def __del__(self) -> None:
        """In a cycle of garbage, the snapshot would otherwise close after its view has been cleared."""
        if hasattr(self, "snapshot"):
            self.snapshot.close()


class Update(NamedTuple):
    """All that has happened between the previous base and this one."""

    base: Base
    now_ms: int
    keys: bytes                    # of a KeyJournal
    flushed: dict[int, int]        # physical database -> the hlc below which it was emptied
    replaced: bytes                # a 1 for each slot that has changed in some other way


class RunningCount:
    """`updates` are appended on the loop. `deadlines` say when a key expires, and `bytes_max` limits the
    tally's list of them."""

    def __init__(self, base: Base, now_ms: int, deadlines: Any, bytes_max: int) -> None:
        self.base, self.deadlines, self.bytes_max = base, deadlines, bytes_max
        self.tally, self.known = Tally(now_ms, bytes_max), bytearray(SLOTS)
        self.updates: deque[Update] = deque()
        self.lock, self.turnstile = threading.Lock(), threading.Lock()
        self.losses = 0                # times that known slots were forgotten
        self.scanned_slots = self.looked_up_keys = 0

    def count(self, groups: Sequence[Ranges],
              is_stopped: Callable[[], bool] = lambda: False) -> list[Totals] | None:
        """Return the totals of each group of slots, as of the last update or a later one; None if it was
        stopped. Raises DamagedFile, OSError."""
        ranges, losses = [one for group in groups for one in group], None
        while not is_stopped():
            with self.locked():
                self.apply_updates()
                if losses is None:
                    losses = self.losses
                # After a loss the lock is kept, or steady losses might keep this count from ever ending.
                while self.scan_portion(ranges):
                    if self.losses == losses or is_stopped():
                        break
                else:
                    return [self.tally.totals(group) for group in groups]
        return None

    def catch_up(self) -> None:
        with self.locked():
            self.apply_updates()

    @contextmanager
    def locked(self) -> Iterator[None]:
        """A waiter holds the turnstile, so a scan cannot take the lock again ahead of it."""
        with self.turnstile:
            self.lock.acquire()
        try:
            yield
        finally:
            self.lock.release()

    def apply_updates(self) -> None:
        while self.updates:
            update, is_applied = self.updates.popleft(), False
            try:
                is_applied = self.apply(update)
            except (EngineError, OSError):
                pass                       # a scan reports the damage to whoever asks for that slot
            finally:
                self.base = update.base
                if not is_applied:
                    self.known, self.losses = bytearray(SLOTS), self.losses + 1
                    self.tally = Tally(update.now_ms, self.bytes_max)

    def apply(self, update: Update) -> bool:
        """Return False if the tally cannot follow."""
        if not self.tally.move_to(update.now_ms):
            return False
        self.forget(update.replaced)
        if update.keys:
            changes = Changes(update.keys, bytes(self.known), update.flushed)
            self.look_up(changes, update.base)
            self.tally.apply(changes)
        if update.flushed:
            self.count_survivors(update)
        return True

    def forget(self, slots: bytes) -> None:
        if 1 in slots and any(1 in self.known[first:end] for first, end in runs_in(slots)):
            self.losses += 1
            for first, end in runs_in(slots):
                self.known[first:end] = bytes(end - first)
            self.tally.forget(slots)

    def look_up(self, changes: Changes, after: Base) -> None:
        """Nearly every key costs a block, which has to be read and decompressed. So threads share many."""
        def read(part: int) -> None:
            changes.look_up(self.base, after, self.deadlines, changes.count * part // parts,
                            changes.count * (part + 1) // parts)

        self.looked_up_keys += changes.count
        parts = max(1, min(THREADS_MAX, os.cpu_count() or 1, changes.count // KEYS_PER_THREAD_MIN))
        with ThreadPoolExecutor(THREADS_MAX, "count") as pool:
            others = pool.map(read, range(1, parts))
            read(0)
            list(others)

    def count_survivors(self, update: Update) -> None:
        """Count flushed databases anew. Only tables with something later than the flush are read."""
        self.tally.forget(ALL_SLOTS, update.flushed)
        slots = bytearray(SLOTS)
        for first, last in map(run_of, update.flushed):
            slots[first:last + 1] = self.known[first:last + 1]
        for first, end in runs_in(slots):
            self.tally.scan(update.base.snapshot, self.deadlines, first, end, 0, update.flushed,
                            min(update.flushed.values()))

    def scan_portion(self, ranges: Ranges) -> bool:
        """Get to know some more of these slots. Return False if all were known."""
        for start, last in ranges:
            if (first := self.known.find(0, start, last + 1)) >= 0:
                following = self.known.find(1, first, last + 1)
                self.scan(first, last + 1 if following < 0 else following)
                return True
        return False

    def scan(self, first: int, end: int) -> None:
        try:
            end = self.tally.scan(self.base.snapshot, self.deadlines, first, end, PORTION_RECORDS)
        except BaseException:
            self.tally.forget(bytes(first) + ALL_SLOTS[first:end] + bytes(SLOTS - end))
            raise
        self.known[first:end] = ALL_SLOTS[first:end]
        self.scanned_slots += end - first


def runs_in(slots: bytes | bytearray) -> list[tuple[int, int]]:
    """Return (first, end) of each run of slots whose byte is not 0."""
    return [run.span() for run in re.finditer(b"[^\0]+", slots)]
