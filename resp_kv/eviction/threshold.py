"""The score up to which keys are evicted: that of the coldest third of the bytes that were seen last.

One run alone would be a poor sample, since it may have only a few large values, or the keys of one hash tag.
With a third, a rewrite of a swept table copies two bytes for each that it frees. But most of a cache may be
hot. So a key also stays if it has been idle for less than half as long as the coldest tenth.
"""

from bisect import bisect_left
from collections import deque
from itertools import accumulate

from resp_kv.eviction.candidates import Candidates

SEEN_PER_FREED_BYTE = 3
COLDEST = 0.1
SAMPLE_MIN, SAMPLE_MAX, SAMPLE_OF_A_RUN = 16, 512, 32


class Threshold:
    def __init__(self) -> None:
        self.sample: deque[tuple[int, int]] = deque(maxlen=SAMPLE_MAX)     # scores, and their bytes
        self.count_of_lap = 0
        self.has_seen_all = False

    def with_run(self, candidates: Candidates, newest_score: int | None) -> int:
        """Add a run that has at least one key, and return the threshold. `newest_score` is that of a key
        which is used just now, or None if scores are deadlines."""
        sample = candidates.sample(SAMPLE_OF_A_RUN)
        self.sample.extend(sample)
        self.count_of_lap += len(sample)
        if len(self.sample) < SAMPLE_MIN and not self.has_seen_all:
            return 0
        scores, sizes = zip(*sorted(self.sample), strict=True)
        totals = list(accumulate(sizes))
        third: int = scores[bisect_left(totals, totals[-1] / SEEN_PER_FREED_BYTE)]
        coldest: int = scores[bisect_left(totals, totals[-1] * COLDEST)]
        return third if newest_score is None else min(third, max(coldest, (coldest + newest_score) // 2))

    def end_lap(self) -> None:
        """Forget the earlier laps, whose coldest keys are gone and would keep the threshold too low."""
        while len(self.sample) > self.count_of_lap:
            self.sample.popleft()
        self.has_seen_all |= self.count_of_lap > 0
        self.count_of_lap = 0
