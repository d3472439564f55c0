"""In which order, and in which portions, a session (exchange.py) goes over the ranges that differ.

A *window* is the ranges of one question, cut after `size` of this side's records. The other side stops after
one parcel, and the digests beyond that were sent in vain. So the size shrinks when an answer stops early, and
doubles when a window was used up: all digests together stay a small multiple of the records.

A list or a stream grows at its end, and whoever goes through it in order chases that end, for ever if the
writers are faster. So a window of nothing but new items of one collection is *deferred*: the session skips
ahead in its own store, which costs no bytes and waits for no rate, and compares the end first. What it has
skipped lies between two existing items, and grows no more.

A range that needs another look is *owed* to the next pass. There are PASSES of them, whatever is written.
"""

from bisect import bisect_right
from collections import deque
from itertools import accumulate
from statistics import median_low

from cluster.placement.keys import PREFIX_BYTES
from cluster.repair.format import DIGESTS_MAX, RANGES_MAX, split_ranges
from cluster.repair.merkle import leaf_start

PASSES = 3
SIZE_MIN, SIZE_FIRST = 256, 1024
SAMPLES_MIN, SAMPLES_MAX = 2, 64

Range = tuple[bytes, bytes]
Leaves = list[tuple[int, int]]             # ascending (first, how many)


class Windows:
    def __init__(self, leaves: Leaves) -> None:
        self.todo = runs(leaves)
        self.deferred: list[Range] = []
        self.owed: list[Range] = []
        self.size, self.pass_number = SIZE_FIRST, 0
        self.may_defer = True

    @property
    def is_last_pass(self) -> bool:
        return self.pass_number == PASSES - 1

    def take(self) -> list[Range]:
        """Return the next ranges, or none at the end."""
        if not self.todo and self.deferred:
            self.todo, self.deferred, self.may_defer = self.deferred, [], False
        elif not self.todo:
            self.todo, self.owed, self.may_defer = merged(sorted(self.owed)), [], True
            self.size, self.pass_number = SIZE_FIRST, self.pass_number + 1
        ranges, self.todo = self.todo[:RANGES_MAX], self.todo[RANGES_MAX:]
        return ranges

    def cut(self, ranges: list[Range], stop: bytes) -> list[Range]:
        """Return the ranges before a key. The rest is next."""
        before: list[Range]
        before, rest = split_ranges(ranges, stop)
        self.todo[:1] = merged(rest + self.todo[:1])
        return before

    def defer(self, window: list[Range]) -> bool:
        """Put off a window of new records if it lies within one collection. Return whether it does."""
        start, end = window[0][0], window[-1][1]
        key_bytes = PREFIX_BYTES + int.from_bytes(end[PREFIX_BYTES - 2:PREFIX_BYTES], "big")
        if not self.may_defer or start[:key_bytes] != end[:key_bytes]:
            return False
        self.deferred[-1:] = merged(self.deferred[-1:] + window)
        return True

    def widen(self) -> None:
        self.size = min(DIGESTS_MAX, 2 * self.size)

    def narrow(self) -> None:
        self.size = max(SIZE_MIN, self.size // 4)


class Forecast:
    """How many bytes the first pass has yet to copy in one direction, going by the leaves behind it. The
    median keeps one large collection from being taken for the size of every leaf."""

    def __init__(self, leaves: Leaves) -> None:
        self.leaves = leaves
        self.totals = list(accumulate([count for _, count in leaves], initial=0))
        self.samples: deque[float] = deque(maxlen=SAMPLES_MAX)         # bytes a leaf
        self.passed = self.unsampled_bytes = 0

    def left_bytes(self, count: int, key: bytes) -> int | None:
        """Note that so many more bytes have brought the session to a key. Return the estimate, if any."""
        leaf = int.from_bytes(key[:3], "big") >> 2
        at = max(0, bisect_right(self.leaves, (leaf + 1, 0)) - 1)
        passed = min(self.totals[at + 1], self.totals[at] + leaf - self.leaves[at][0])
        self.unsampled_bytes += count
        if passed > self.passed:
            self.samples.append(self.unsampled_bytes / (passed - self.passed))
            self.passed, self.unsampled_bytes = passed, 0
        if len(self.samples) < SAMPLES_MIN:
            return None
        return int(median_low(self.samples) * (self.totals[-1] - self.passed))


def runs(leaves: Leaves) -> list[Range]:
    """Return ranges of stored keys, in which leaves in a row are one."""
    return merged([(leaf_start(first), leaf_start(first + count)) for first, count in leaves])


def merged(ranges: list[Range]) -> list[Range]:
    """Join the neighbours among ascending ranges."""
    joined: list[Range] = []
    for start, end in ranges:
        if joined and joined[-1][1] == start:
            joined[-1] = joined[-1][0], end
        else:
            joined.append((start, end))
    return joined
