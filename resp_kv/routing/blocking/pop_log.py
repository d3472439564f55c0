"""The undelivered pops (pending_pops.py) that this node has run, kept in its store to outlive a crash.

    0x4004 | index u32        ->  the HELD frame; empty if the entry is free
    0x4004 | "w" | index u32  ->  the same for clients that wait at a leader (at_leader/held_pops.py)

An entry is written before its pop, to the same log, so no crash leaves the pop without it. Free entries are
reused, so there are as many as pops were ever in flight at once, with no gaps.
"""

from contextlib import suppress
from typing import Any

from cluster.errors import StoreError

PREFIX = b"\x40\x04"


class PopLog:
    def __init__(self, store: Any, clock: Any, prefix: bytes = PREFIX) -> None:
        self.store, self.clock, self.prefix = store, clock, prefix
        self.stamps: list[int] = []      # the timestamp of each entry
        self.free: list[int] = []
        self.removed: list[int] = []     # entries that the store has yet to be told are free
        self.recovered: dict[int, bytes] = {}          # the entries of the last run
        while True:
            index = len(self.stamps)
            hlc, frame = store.fetch_stamped(self.key_of(index))
            if frame is None:
                break
            self.stamps.append(hlc)
            if frame:
                self.recovered[index] = frame
            else:
                self.free.append(index)

    def add(self, frame: bytes) -> int:
        """Store a frame and return its index. Raises StoreError unless there is room to free it, too."""
        self.store.has_room_to_remove()
        if not self.free:
            self.free.append(len(self.stamps))
            self.stamps.append(0)
        self.write(self.free[-1], frame)
        return self.free.pop()

    def remove(self, index: int) -> None:
        self.removed.append(index)
        self.flush()

    def flush(self) -> None:
        """Free the removed entries, as far as the store takes writes."""
        with suppress(StoreError):
            while self.removed:
                self.write(self.removed[-1], b"")
                self.free.append(self.removed.pop())

    def write(self, index: int, frame: bytes) -> None:
        self.stamps[index] = max(self.stamps[index] + 1, self.clock.now_ms << 16)
        self.store.keep(self.key_of(index), self.stamps[index], frame)

    def key_of(self, index: int) -> bytes:
        return self.prefix + index.to_bytes(4, "big")
