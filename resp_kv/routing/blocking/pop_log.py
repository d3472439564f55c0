"""The undelivered pops (pending_pops.py) that this node keeps in its store, so that they outlive a crash.

    0x4004 | "w" | index u32  ->  the HELD frame; empty if the entry is free

The node that runs a pop writes the entry before it, to the same log, so no crash leaves the pop without it.
Free entries are reused, so there are as many as pops were ever in flight at once, with no gaps.
"""

from typing import Any

from cluster.errors import StoreError

PREFIX = b"\x40\x04w"


class StoredPop:
    """`place` is the index of its entry."""

    def __init__(self, log: "PopLog", place: int) -> None:
        self.log, self.place = log, place

    def remove(self) -> None:
        self.log.removed.append(self.place)
        self.log.flush()


class PopLog:
    def __init__(self, store: Any, clock: Any) -> None:
        self.store, self.clock = store, clock
        self.stamps: list[int] = []      # the timestamp of each entry
        self.free: list[int] = []
        self.removed: list[int] = []     # entries that the store has yet to be told are free
        self.recovered: dict[StoredPop, bytes] = {}    # the entries of the last run
        while True:
            index = len(self.stamps)
            hlc, frame = store.fetch_stamped(self.key_of(index))
            if frame is None:
                break
            self.stamps.append(hlc)
            if frame:
                self.recovered[StoredPop(self, index)] = frame
            else:
                self.free.append(index)

    def add(self, frame: bytes) -> StoredPop:
        """Store a frame. Raises StoreError unless there is room to free it, too."""
        self.store.has_room_to_remove()
        if not self.free:
            self.free.append(len(self.stamps))
            self.stamps.append(0)
        self.write(self.free[-1], frame)
        return StoredPop(self, self.free.pop())

    def flush(self) -> None:
        """Free the removed entries, as far as the store takes writes."""
        while self.removed:
            try:
                self.write(self.removed[-1], b"")
            except StoreError:
                return
            self.free.append(self.removed.pop())

    def write(self, index: int, frame: bytes) -> None:
        self.stamps[index] = max(self.stamps[index] + 1, self.clock.now_ms << 16)
        self.store.keep(self.key_of(index), self.stamps[index], frame)

    def key_of(self, index: int) -> bytes:
        return PREFIX + index.to_bytes(4, "big")
