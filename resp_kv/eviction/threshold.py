"""The score up to which keys are evicted: that of the coldest third of the keys that were seen last.

One run alone would be a poor sample, since it may have only a few large values, or the keys of one hash tag.
With a third, a rewrite of a swept table copies two bytes for each that it frees.
"""

from collections import deque

from resp_kv.eviction.candidates import Candidates

KEYS_PER_VICTIM = 3
RANK = 1 << 62                     # in a score
SCORES_MAX, SCORES_OF_A_RUN = 512, 32


class Threshold:
    def __init__(self) -> None:
        self.scores: deque[int] = deque(maxlen=SCORES_MAX)
        self.count_of_lap = 0

    def with_run(self, candidates: Candidates) -> int:
        """Add a run that has at least one key, and return the threshold."""
        scores = candidates.some_scores(SCORES_OF_A_RUN)
        self.scores.extend(scores)
        self.count_of_lap += len(scores)
        return sorted(self.scores)[len(self.scores) // KEYS_PER_VICTIM]

    def end_lap(self) -> None:
        """Forget the earlier laps, whose coldest keys are gone and would keep the threshold too low."""
        while len(self.scores) > self.count_of_lap:
            self.scores.popleft()
        self.count_of_lap = 0

    def lower_ranks(self) -> None:
        """Follow a rotation of RecentReads, which lowers the rank of every key."""
        lowered = [score - RANK if score >= RANK else score for score in self.scores]
        self.scores = deque(lowered, maxlen=SCORES_MAX)
