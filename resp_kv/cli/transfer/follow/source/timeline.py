"""When the source was at which replication offset. The stream itself has no timestamps."""

import threading
from collections import deque
from dataclasses import dataclass

SAMPLES_MAX = 100_000            # beyond that, the newest ones replace each other
PRECISION_MS = 1000


@dataclass
class Sample:
    """The source was first seen at `offset` at `first_ms`, and was still there at `last_ms`."""

    offset: int
    first_ms: int
    last_ms: int


class Timeline:
    """Times are those of this machine's clock. Any thread may call the methods."""

    def __init__(self) -> None:
        self.samples: deque[Sample] = deque()
        self.lock = threading.Lock()

    def add(self, offset: int, asked_ms: int, answered_ms: int) -> None:
        with self.lock:
            if self.samples and self.samples[-1].offset >= offset:
                self.samples[-1].last_ms = max(self.samples[-1].last_ms, asked_ms)
                return
            if len(self.samples) == SAMPLES_MAX:
                self.samples.pop()
            self.samples.append(Sample(offset, answered_ms, asked_ms))

    def latest_offset(self) -> int:
        with self.lock:
            return self.samples[-1].offset if self.samples else 0

    def covered_until_ms(self, applied: int) -> int | None:
        """Return a time before which the source wrote nothing behind `applied`, or None if none is known.

        Older samples are dropped, so `applied` must not decrease."""
        with self.lock:
            while len(self.samples) > 1 and self.samples[1].offset <= applied:
                self.samples.popleft()
            return self.samples[0].last_ms if self.samples and self.samples[0].offset <= applied else None

    def written_by_ms(self, offset: int, now_ms: int) -> tuple[int, bool]:
        """Return a time at which the byte behind `offset` had been written, and whether that is precise."""
        earliest_ms, latest_ms = 0, now_ms
        with self.lock:
            for sample in self.samples:
                if sample.offset > offset:
                    latest_ms = sample.first_ms
                    break
                earliest_ms = sample.last_ms
        return latest_ms, latest_ms - earliest_ms <= PRECISION_MS
