"""How long the syncs of the log take, for INFO and the metrics."""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import accumulate
from typing import NamedTuple


class SyncTimes(NamedTuple):
    """Item i of `usec_buckets` counts the syncs from 2**(i - 1) to below 2**i microseconds."""

    usec_buckets: Sequence[int] = (0,) * 32
    total_usec: int = 0
    usual_usec: int = 0                    # a moving average
    running_usec: int = 0                  # of the sync that has not ended yet

    def fields(self) -> list[tuple[str, int | str]]:
        histogram = ",".join(f"{1 << i}={count}" for i, count in enumerate(self.usec_buckets) if count)
        return [("syncs", sum(self.usec_buckets)), ("sync_total_usec", self.total_usec),
                ("sync_usual_usec", self.usual_usec), ("sync_running_usec", self.running_usec),
                ("sync_p50_usec", self.bound_usec(0.5)), ("sync_p99_usec", self.bound_usec(0.99)),
                ("sync_usec_histogram", histogram)]

    def bound_usec(self, share: float) -> int:
        """Return the least power of two that this share of the syncs has stayed below, or 0 without any."""
        counts = list(accumulate(self.usec_buckets))
        return 1 << bisect_left(counts, share * counts[-1]) if counts[-1] else 0
