"""Keeps across a restart what only a scan of all data could tell again: the hash trees, the number of keys,
and the slots that have hashes with field deadlines.

    file := SHA-256 of the fingerprint | CRC32C of the rest u32 | the summaries, marshalled

The file is a cache. It may be missing or damaged, and other programs change the folder without knowing it. So
it counts only while its *fingerprint* holds: the same release, the same last flush, the same tables and range
deletes. Whatever else was written since is then in the log, and comes back into the memtable. The leaves and
slots of those keys are scanned again.

It is written at a stop, and while the node runs, some time after the tables have changed. So it also serves
after a crash, unless a flush or a compaction had just ended.
"""

import asyncio
import contextlib
import hashlib
import logging
import marshal
import os
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from google_crc32c import value as crc32c

from resp_kv import __version__
from resp_kv.shell.counting.changes import written_in_memory

log = logging.getLogger("resp_kv.server")

FILE = "kv-summaries"
FORMAT = 2
TABLE_BYTES_MIN = 32 << 20     # less is scanned in a moment
LOOK_S, REST_S = 5.0, 30.0
SCANNED_RECORDS_STEP = 100_000     # for hash trees, that make the file worth renewing


class Summaries:
    """`parts` are those of the node's Repairer, by partition; a single node has none."""

    def __init__(self, store: Any, parts: dict[int, Any], now_ms: Callable[[], int]) -> None:
        self.store, self.engine, self.parts, self.now_ms = store, store.engine, parts, now_ms
        self.path = Path(self.engine.path, FILE)
        self.bytes_max = sys.maxsize

    def limit(self, bytes_max: int) -> None:
        """Keep no larger file from now on. 0 lifts the limit."""
        self.bytes_max = bytes_max or sys.maxsize
        with contextlib.suppress(OSError):
            if self.path.stat().st_size > self.bytes_max:
                self.path.unlink()

    def load(self) -> bool:
        """Call this at the start, before anything is scanned. Return whether the file has counted."""
        try:
            content = self.path.read_bytes()
            if content[:36] != self.fingerprint() + checksum(content[36:]):
                return False
        except OSError:
            return False
        sequence, trees, count, field_slots = marshal.loads(content[36:])
        if sequence > self.engine.stats()["sequence"]:
            return False                   # the log was cut
        leaves, key_slots, new_field_slots = written_in_memory(self.engine.view)
        for partition in trees.keys() & self.settled_parts().keys():
            self.parts[partition].tree.load(trees[partition], leaves)
        if count is not None:
            self.store.counter.load(count, key_slots, self.now_ms())
        self.store.field_slots[:] = bytes(map(any, zip(field_slots, new_field_slots, strict=True)))
        return True

    def save(self) -> None:
        """Call this at the end, when the log is synced and nothing else runs."""
        if not self.is_worthwhile():
            return
        if self.store.counter.is_affordable:
            self.store.counter.update(self.now_ms()).catch_up()
        with contextlib.suppress(OSError):
            self.write(self.collect())

    async def save_forever(self, background: Any, sync_log: Callable[[], Awaitable[None]]) -> None:
        saved = self.progress()
        while True:
            await asyncio.sleep(LOOK_S)
            if background.stopping or background.steps_running or self.progress() == saved or (
                    not self.is_worthwhile()):
                continue
            saved = self.progress()
            await self.save_in_background(background, sync_log)
            await asyncio.sleep(REST_S)

    async def save_in_background(self, background: Any, sync_log: Callable[[], Awaitable[None]]) -> None:
        with contextlib.suppress(OSError):
            collected = self.collect()
            await sync_log()               # a crash must not undo a write that the file knows of
            if not background.stopping:
                await asyncio.wrap_future(background.compactors.submit(self.write, collected))

    def is_worthwhile(self) -> bool:
        return not self.store.is_full and self.engine.stats()["table_bytes"] >= TABLE_BYTES_MIN

    def progress(self) -> object:
        """Return a value that changes when the file is outdated, or when scans have added much."""
        running, trees = self.store.counter.running, [part.scanned for part in self.parts.values()]
        return (self.engine.layout, tuple(self.engine.view.range_deletes), self.store.field_slots.count(2),
                running and running.scanned_slots, sum(trees) // SCANNED_RECORDS_STEP, trees.count(0))

    def settled_parts(self) -> dict[int, Any]:
        """Leave out the partitions that are being dropped or filled."""
        return {number: part for number, part in self.parts.items() if not (part.closed or part.refilling)}

    def fingerprint(self) -> bytes:
        """Raises OSError."""
        tables = sorted((table.number, table.file_bytes, os.stat(table.path).st_mtime_ns)
                        for table in self.engine.version.tables())
        range_deletes = sorted(item.key() for item in self.engine.view.range_deletes)
        program = FORMAT, __version__, marshal.version, sys.byteorder
        flushed = self.engine.schedule.flushed_sequence    # a flush may leave no table in the end
        return hashlib.sha256(repr((program, flushed, tables, range_deletes)).encode()).digest()

    def collect(self) -> tuple[bytes, object]:
        trees = {number: part.tree.dump(part.walking) for number, part in self.settled_parts().items()}
        return self.fingerprint(), (self.engine.stats()["sequence"], trees, self.store.counter.dump(),
                                    bytes(self.store.field_slots))

    def write(self, collected: tuple[bytes, Any]) -> None:
        """No fsync is needed, since a torn file fails its checksum."""
        fingerprint, content = collected[0], marshal.dumps(collected[1])
        if len(content) > self.bytes_max:
            return
        temporary = self.path.with_name(FILE + ".new")
        try:
            with temporary.open("wb") as file:
                file.writelines([fingerprint, checksum(content), content])
            temporary.replace(self.path)
        except OSError as error:
            log.info("cannot write %s: %s; the next start will scan the data", self.path, error)
            with contextlib.suppress(OSError):
                temporary.unlink()


def checksum(content: bytes) -> bytes:
    return int(crc32c(content)).to_bytes(4, "little")
