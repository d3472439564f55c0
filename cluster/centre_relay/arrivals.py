"""Relayed frames that have come before their placeholders, and the names of those that are done with.

Such a frame has no effect by itself. If its placeholder never comes, it expires. If it is dropped too soon,
the replica asks the sender for it.
"""

from collections import OrderedDict

Name = tuple[int, int, int]    # of a relayed frame: its sender, the sender's actor, and its number

EARLY_BYTES_MAX, EARLY_MS_MAX = 64 << 20, 5000
DONE_MAX = 4096

early_bytes_max = EARLY_BYTES_MAX


def limit_memory(bytes_max: int) -> None:
    """Set how many bytes may wait for their placeholders in this process."""
    global early_bytes_max
    early_bytes_max = bytes_max


class Arrivals:
    def __init__(self) -> None:
        self.early: OrderedDict[Name, tuple[bytes, int]] = OrderedDict()       # the frame, and when it came
        self.size = 0
        self.done: OrderedDict[Name, None] = OrderedDict()

    def keep(self, name: Name, frame: bytes, now_ms: int) -> None:
        if name not in self.done and name not in self.early and self.size + len(frame) <= early_bytes_max:
            self.early[name] = frame, now_ms
            self.size += len(frame)

    def take(self, name: Name) -> bytes | None:
        if name not in self.early:
            return None
        frame, _ = self.early.pop(name)
        self.size -= len(frame)
        return frame

    def note_done(self, name: Name) -> None:
        """Keep no second copy of a frame, as a relay brings when it was only slow."""
        self.done[name] = None
        if len(self.done) > DONE_MAX:
            self.done.popitem(last=False)

    def expire(self, now_ms: int) -> None:
        while self.early:
            name, (_, came_ms) = next(iter(self.early.items()))
            if now_ms < came_ms + EARLY_MS_MAX:
                return
            self.take(name)
