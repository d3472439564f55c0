"""Decides, on the loop, for how long a running count (running.py) is kept.

Nothing is kept until somebody counts. From then on the keys that are written go into a journal, and the count
holds a snapshot. Neither may grow, so `maintain` updates the count in the background after some thousand
writes, and after each flush and compaction, whose inputs the snapshot would keep alive. That work is wasted
if nobody counts again. So each count grants a *credit* of as many writes as would take the time of a full
scan, and when that is used up, all is dropped. The next count then scans, which costs no more than those
writes would have.
"""

from collections.abc import Sequence
from typing import Any

from cluster.placement.keys import SLOTS
from resp_kv.shell.counting.changes import KeyJournal
from resp_kv.shell.counting.running import ALL_SLOTS, Base, RunningCount, Update

RECORDS_PER_LOOKUP = 8         # a scan passes so many in the time of one lookup
CREDIT_MIN = 50_000
UNASKED_CREDIT = 5_000
PENDING_WRITES_MAX = 2048
UPDATES_MAX = 8                # that may wait for their thread
JOURNAL_SHARE, JOURNAL_BYTES_MIN = 64, 1 << 20     # of memtable-bytes
DEADLINES_SHARE = 32


class KeyCounter:
    """The store notes its writes in `journal`, and tells of all other changes."""

    def __init__(self, engine: Any, deadlines: Any) -> None:
        self.engine, self.deadlines = engine, deadlines
        self.journal = KeyJournal()
        self.running: RunningCount | None = None
        self.flushed: dict[int, int] = {}
        self.replaced = bytearray(SLOTS)
        self.layout = self.credit = self.grants = 0

    def begin(self, now_ms: int) -> RunningCount:
        """Return a count that will answer for this moment, or a later one."""
        stats = self.engine.stats()
        running = self.update(now_ms)
        self.credit = max(CREDIT_MIN, (stats["entries"] + stats["memtable_keys"]) // RECORDS_PER_LOOKUP)
        self.grants += 1
        return running

    def begin_unasked(self, now_ms: int) -> RunningCount:
        """The same where nobody may ever want the number, so that writes must not pay much for it."""
        running = self.update(now_ms)
        self.credit = max(UNASKED_CREDIT, self.credit)
        return running

    def update(self, now_ms: int) -> RunningCount:
        """The same without new credit."""
        options, base = self.engine.options, Base(self.engine)
        running = self.running if self.journal.is_open else None
        self.credit -= self.journal.count
        keys = self.journal.open(max(JOURNAL_BYTES_MIN, options.memtable_bytes // JOURNAL_SHARE))
        if running is None:
            running = RunningCount(base, now_ms, self.deadlines, options.memtable_bytes // DEADLINES_SHARE)
        else:
            running.updates.append(Update(base, now_ms, keys, self.flushed, bytes(self.replaced)))
        self.running, self.layout = running, self.engine.layout
        self.flushed, self.replaced = {}, bytearray(SLOTS)
        return running

    @property
    def is_cheap(self) -> bool:
        """Whether all slots are known, and the credit covers what has changed."""
        return self.is_affordable and self.running is not None and not (
            0 in self.running.known or 1 in self.replaced)

    @property
    def is_affordable(self) -> bool:
        return self.journal.is_open and self.journal.count <= self.credit

    def maintain(self, now_ms: int) -> RunningCount | None:
        """Call this several times a second, and let what it returns `catch_up` in a thread."""
        if self.running is None:
            return None
        if not self.is_affordable:
            self.drop()
        elif (self.engine.layout != self.layout or self.journal.count >= PENDING_WRITES_MAX
              or self.journal.is_half_full):
            if len(self.running.updates) < UPDATES_MAX:
                return self.update(now_ms)
            self.drop()
        return None

    def drop(self) -> None:
        """Those who are counting go on with the snapshot that they have."""
        self.running = None
        self.journal.close()

    def note_flushed(self, database: int, hlc: int) -> None:
        self.flushed[database] = max(hlc, self.flushed.get(database, 0))

    def note_replaced(self, first: int, end: int) -> None:
        self.replaced[first:end] = ALL_SLOTS[first:end]

    # -- across a restart ---------------------------------------------------------------------

    def dump(self) -> list[Any] | None:
        """Return the count for `load`, if it is at rest and describes the store as it is now."""
        running = self.running
        if running is None or not self.journal.is_open or self.journal.count or self.flushed or (
                1 in self.replaced or not running.lock.acquire(blocking=False)):
            return None
        try:
            return None if running.updates else [bytes(running.known), running.tally.dump(), self.credit]
        finally:
            running.lock.release()

    def load(self, dumped: Sequence[Any], changed: bytes, now_ms: int) -> None:
        """Go on with an earlier process's count, except in the slots that have a 1 in `changed`."""
        self.drop()
        known, tally, credit = dumped
        running = self.update(now_ms)
        self.credit = max(CREDIT_MIN, credit)
        running.tally.load(tally)
        running.known[:] = known
        running.forget(changed)
