"""Times questions whose answers do not name them, as those of gossip do not.

An answer is a sample only if a single question was open, and none has just been given up as lost.

Source: Karn and Partridge, "Improving Round-Trip Time Estimates in Reliable Transport Protocols", 1987.
"""

from cluster.timing.round_trips import ROUND_TRIP_MS_MAX


class Stopwatch:
    """Of the questions to one member."""

    def __init__(self) -> None:
        self.open_count = self.asked_ms = 0
        self.is_ambiguous = False

    def ask(self, now_ms: int) -> None:
        self.is_ambiguous = self.open_count > 0
        self.open_count = 1 if now_ms > self.asked_ms + ROUND_TRIP_MS_MAX else self.open_count + 1
        self.asked_ms = now_ms

    def answer(self, now_ms: int) -> int | None:
        """Return the round trip, or None if it is not certain which question is answered."""
        if not self.open_count:
            return None
        self.open_count -= 1
        return None if self.is_ambiguous else now_ms - self.asked_ms
