"""How long the leases are that this node asks for.

A holder counts a lease from its request, so the round trip is lost. It therefore asks for the minimum plus
the round trip to the nearest majority of the partition. That is only a wish: each replica says what it grants
(limit.py), and the holder relies on nothing else.
"""

from functools import lru_cache
from typing import Any

from cluster.quorum.levels import QUORUM, is_leased
from cluster.timing import timers

SPARE_MS = 40                  # a round trip for which the shortest lease has room, even with rare renewals


class LeaseLengths:
    def __init__(self, roster: Any, shortest_ms: int, longest_ms: int) -> None:
        self.roster, self.shortest_ms, self.longest_ms = roster, shortest_ms, longest_ms
        self.due_ms = 0
        self.wanted_ms = 0                 # the longest of the present lengths

    def revise(self, now_ms: int) -> list[int]:
        """Return each partition's new length, 0 where a majority is near, or nothing if the old ones stay.

        Lengths stay for as long as the longest lease. So all leases that still run were asked for with these
        or the previous ones, which tells the busy signal when it may promise something (bus/work.pyx)."""
        work = self.roster.work
        if now_ms < self.due_ms or not (self.roster.farthest_ms or work.promise_after_ms > self.shortest_ms):
            return []
        lengths = list(map(self.length_of, self.roster.plans))
        work.promise_after_ms = max(self.shortest_ms, self.wanted_ms, *lengths)
        self.due_ms, self.wanted_ms = now_ms + self.longest_ms, max(lengths)
        return lengths

    def length_of(self, plan: Any) -> int:
        distance_ms = plan.mine >= 0 and self.roster.distance_at(plan, QUORUM)
        if distance_ms <= SPARE_MS:
            return self.shortest_ms if distance_ms else 0
        return min(timers.LEASE.at(distance_ms), self.longest_ms)


@lru_cache(maxsize=1024)
def delays_local_writes(places: tuple[str, ...]) -> bool:
    """Return whether writes at LOCAL_QUORUM wait for a holder elsewhere, as with two replicas in each of two
    data centres. Such a lease is kept only while it is used."""
    return len(set(places)) > 1 and any(is_leased(places.count(dc) // 2 + 1, len(places)) for dc in places)
