"""The latest position that each other member has reported to this one.

    kv-heard   a slot of 64 bytes for each member number
    slot     = node id 20 | generation u32 | run u64 | sequence u64 | zeros 20 | CRC-32 u32    (little-endian)

A slot is overwritten in place when its report arrives, so it outlasts a killed process. A thread syncs the
file soon afterwards, at most once a second, and nothing waits for that. A slot that is torn counts as empty.

These are no records of the store. There each of them would advance this node's own position, so that two idle
nodes would report to each other for ever, and backups would carry them into restored clusters.
"""

import contextlib
import os
import struct
import zlib
from asyncio import AbstractEventLoop, TimerHandle
from concurrent.futures import Executor

from resp_kv.shell.durable_file import read_file
from resp_kv.shell.rollback.runs import Position

FILE = "kv-heard"
CONTENT, SLOT = struct.Struct("<20sIQQ20x"), struct.Struct("<60sI")
SYNC_DELAY_S = 0.1             # so that it does not compete with the syncs of the write that was reported
SYNC_PERIOD_S = 1.0


class HeardPositions:
    """`positions` has them by node id, and `pool` runs the syncs. Raises OSError if the file cannot be read.
    What the disk refuses later is kept in memory only."""

    def __init__(self, directory: str, loop: AbstractEventLoop, pool: Executor) -> None:
        self.path, self.loop, self.pool = os.path.join(directory, FILE), loop, pool
        self.positions = positions_in(read_file(self.path) or b"")
        self.descriptor = -1
        self.sync_timer: TimerHandle | None = None
        self.next_sync_s = 0.0
        self.is_syncing = False

    def note(self, member: int, node_id: str, position: Position) -> None:
        """A report from the link of an earlier process may come late, and changes nothing."""
        known = self.positions.get(node_id)
        if known is not None and (position == known or position.generation < known.generation):
            return
        self.positions[node_id] = position
        content = CONTENT.pack(bytes.fromhex(node_id), *position)
        try:
            if self.descriptor < 0:
                self.descriptor = os.open(self.path, os.O_WRONLY | os.O_CREAT, 0o600)
            os.pwrite(self.descriptor, SLOT.pack(content, zlib.crc32(content)), member * SLOT.size)
        except OSError:
            return
        if self.sync_timer is None:
            delay_s = max(SYNC_DELAY_S, self.next_sync_s - self.loop.time())
            self.sync_timer = self.loop.call_later(delay_s, self.begin_sync)

    def stop(self) -> None:
        """Call this before the pool is shut down, when no more reports come."""
        if self.sync_timer is not None:
            self.sync_timer.cancel()
            self.pool.submit(self.sync)
        if self.descriptor >= 0:
            self.pool.submit(os.close, self.descriptor)

    def begin_sync(self) -> None:
        if self.is_syncing:
            self.sync_timer = self.loop.call_later(SYNC_PERIOD_S, self.begin_sync)
            return
        self.sync_timer, self.is_syncing = None, True
        self.next_sync_s = self.loop.time() + SYNC_PERIOD_S
        self.pool.submit(self.sync)

    def sync(self) -> None:
        with contextlib.suppress(OSError):
            os.fdatasync(self.descriptor)
        self.is_syncing = False


def positions_in(text: bytes) -> dict[str, Position]:
    slots = SLOT.iter_unpack(text[:len(text) - len(text) % SLOT.size])
    intact = [CONTENT.unpack(content) for content, checksum in slots if zlib.crc32(content) == checksum]
    return {node_id.hex(): Position(*position) for node_id, *position in intact}
