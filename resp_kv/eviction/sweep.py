"""Where eviction looks next. A *lap* passes each partition once, in the order of its stored keys.

Victims are therefore neighbours, so a swept table is worth its rewrite. The replicas of a partition tell each
other how far they have come, and so share the work of one lap.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass

BUSY_MS = 300                      # after another node's last run, for which a partition is left to that node
FIRST_LAP_MS = 20_000


@dataclass(slots=True)
class Position:
    cursor: bytes = b""            # the next stored key; empty at the start of the partition
    busy_until_ms: int = 0


class Sweep:
    """`first` is any number. It varies where laps begin, so that restarts favour no partition."""

    def __init__(self, first: int) -> None:
        self.first = first
        self.due: dict[int, Position] = {}
        self.began_ms = 0
        self.lap_ms = FIRST_LAP_MS         # that the last one took

    def begin_lap(self, partitions: Collection[int], is_preferred: Callable[[int], bool],
                  now_ms: int) -> None:
        ordered = sorted(partitions)
        start = self.first % max(1, len(ordered))
        ordered = sorted(ordered[start:] + ordered[:start], key=lambda partition: not is_preferred(partition))
        self.due = {partition: Position() for partition in ordered}
        if self.began_ms:
            self.lap_ms = now_ms - self.began_ms
        self.began_ms = now_ms

    def choose(self, now_ms: int) -> tuple[int, bytes] | None:
        """Return a partition and its cursor, or None if other nodes are busy with all that are due."""
        return next(((partition, position.cursor) for partition, position in self.due.items()
                     if position.busy_until_ms <= now_ms), None)

    def move(self, partition: int, cursor: bytes | None) -> None:
        """A run has ended before a stored key, or with None at the end of its partition."""
        if cursor is None:
            self.due.pop(partition, None)
        elif position := self.due.get(partition):
            position.cursor = max(position.cursor, cursor)

    def follow(self, partition: int, cursor: bytes | None, now_ms: int) -> None:
        """The same for a run of another node."""
        self.move(partition, cursor)
        if position := self.due.get(partition):
            position.busy_until_ms = now_ms + BUSY_MS
