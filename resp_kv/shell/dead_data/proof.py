"""Asks for the repair rounds that let a member purge all that is dead at one moment.

A partition needs two rounds that begin after the writes of that moment have timed out: one verifies them, and
the next raises the line (decision 0011). A round serves all replicas. So each node begins with the partitions
whose regular rounds it runs, and finds most others done when all nodes reclaim together.
"""

from collections import Counter
from typing import Any

from resp_kv.shell.dead_data.replicas import Replicas

ROUNDS_NEEDED = 2
ASKED_MAX = 16                     # partitions at a time
AGAIN_S = 2.0                      # between further rounds of a partition, which hints may hold back
PATIENCE_S = 20.0                  # without any progress


class Proof:
    """Call `advance` until it returns False. `done` and `total` count partitions."""

    def __init__(self, replicas: Replicas, now_s: float) -> None:
        self.replicas, self.repairer = replicas, replicas.repairer
        clock = self.repairer.clock
        self.goal_hlc = clock.now_ms + clock.drift_ms_max << 16
        self.rounds: Counter[int] = Counter()      # that were asked for, by partition
        self.asked_s: dict[int, float] = {}
        self.done, self.total = 0, len(replicas.comparable_parts())
        self.progress: object = None
        self.progress_s = now_s

    def advance(self, now_s: float) -> bool:
        """Ask for the next rounds. Return False if all is proved that can be for now."""
        parts = self.replicas.comparable_parts()
        left = [part for part in parts if self.reached_hlc(part) <= self.goal_hlc]
        self.done, self.total = len(parts) - len(left), len(parts)
        if self.repairer.settled_hlc(self.repairer.clock.drift_ms_max) <= self.goal_hlc:
            self.progress_s = now_s
            return bool(left)
        self.note_progress(left, now_s)
        if now_s > self.progress_s + PATIENCE_S:
            return False
        self.ask(left, now_s)
        return bool(left)

    def reached_hlc(self, part: Any) -> int:
        return int(part.line_hlc)

    def note_progress(self, left: list[Any], now_s: float) -> None:
        """A round of a large partition may take any time, so it counts unless it is a repetition."""
        progress = self.done, sum(tally.replayed for tally in self.replicas.coordinator.hints.tallies)
        if progress != self.progress or any(
                part.round is not None and not part.tries and not part.refilling
                and self.rounds[part.partition] <= ROUNDS_NEEDED for part in left):
            self.progress, self.progress_s = progress, now_s

    def ask(self, left: list[Any], now_s: float) -> None:
        idle = [part for part in left if not part.asked and part.round is None]
        room = ASKED_MAX - (len(left) - len(idle))
        if room <= 0:
            return
        due = [part for part in idle if self.rounds[part.partition] < ROUNDS_NEEDED
               or now_s >= self.asked_s[part.partition] + AGAIN_S]
        due.sort(key=lambda part: self.repairer.leader(part) != part.me)
        for part in due[:room]:
            self.repairer.repair(part.partition)
            self.rounds[part.partition] += 1
            self.asked_s[part.partition] = now_s
        self.replicas.wake()


class OneRoundEach(Proof):
    """Half of a proof, which begins at once. While deletes keep coming, each round can both verify the new
    ones and raise the line past those that the round before has verified."""

    def __init__(self, replicas: Replicas, now_s: float) -> None:
        super().__init__(replicas, now_s)
        self.goal_hlc = self.repairer.settled_hlc(self.repairer.clock.drift_ms_max) - 1

    def reached_hlc(self, part: Any) -> int:
        return int(part.verified_hlc)
