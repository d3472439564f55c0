"""The pops of an pending_pops (pending_pops.py) that this node has run itself, in its store.

    0x4004 | line u32  ->  the frame HELD; empty: the line is free

A line is written before its pop, to the same log, so no crash leaves the pop without it. Free lines are used
again: there are as many as pops were ever under way at once, and the first absent one is behind the last.
"""

from contextlib import suppress

from cluster.errors import StoreError

PREFIX = b"\x40\x04"


class PopLog:
    """`found`: {line: frame} of the last run. These lines are in use until they are struck."""

    def __init__(self, store, clock):
        self.store, self.clock = store, clock
        self.stamps, self.free, self.struck, self.found = [], [], [], {}
        while True:
            line = len(self.stamps)
            hlc, frame = store.fetch_stamped(key_of(line))
            if frame is None:
                break
            self.stamps.append(hlc)
            if frame:
                self.found[line] = frame
            else:
                self.free.append(line)

    def enter(self, frame):
        """Its line. Raises StoreError."""
        if not self.free:
            self.free.append(len(self.stamps))
            self.stamps.append(0)
        self.write(self.free[-1], frame)
        return self.free.pop()

    def strike(self, line):
        self.struck.append(line)
        self.clear()

    def clear(self):
        """Free the lines that are struck, as far as the store takes writes."""
        with suppress(StoreError):
            while self.struck:
                self.write(self.struck[-1], b"")
                self.free.append(self.struck.pop())

    def write(self, line, frame):
        self.stamps[line] = max(self.stamps[line] + 1, self.clock.now_ms << 16)
        self.store.keep(key_of(line), self.stamps[line], frame)


def key_of(line):
    return PREFIX + line.to_bytes(4, "big")
