"""How a node divides its bound, and so how much it has to evict.

    | other databases | caches | tombstones, hints | dead data, new writes | log, reserve, next merge |
    0                                            TARGET                                           bound

Tombstones that wait for a repair round go within seconds. So they do not push live data below FLOOR, and
writers wait instead. Those for an absent node stay, and the caches shrink to make room for them. So it is
with a *backlog* of them after its return, when repair copies data that no grant has counted.
"""

from dataclasses import dataclass

TARGET, FLOOR = 0.68, 0.62
BACKLOG, KEPT_BESIDE_BACKLOG = 0.3, 0.76
TOMBSTONES_MAX = 0.5               # then nothing more is evicted


@dataclass(frozen=True, slots=True)
class Contents:
    """An estimate of what the tables and the log hold, in bytes of the disk. `awaiting` is deleted or expired
    data that has to stay until repair has proved that all replicas know."""

    caches: int = 0
    others: int = 0
    awaiting: int = 0
    hints: int = 0
    dead: int = 0

    def excess_bytes(self, bound_bytes: int, *, expects_repair: bool) -> int:
        """Return how much of the caches has to go."""
        if self.has_too_many_tombstones(bound_bytes):
            return 0
        live = self.caches + self.others
        excess = live + self.awaiting + self.hints - TARGET * bound_bytes
        if expects_repair and self.awaiting < BACKLOG * bound_bytes:
            excess = min(excess, live - FLOOR * bound_bytes)
        return int(max(0, min(self.caches, excess)))

    def room_beside_backlog(self, bound_bytes: int) -> int:
        """Return how much more may be kept. The rest of the bound is for a replica that catches up."""
        if self.awaiting < BACKLOG * bound_bytes:
            return bound_bytes
        return int(KEPT_BESIDE_BACKLOG * bound_bytes) - self.caches - self.others - self.awaiting

    def has_too_many_tombstones(self, bound_bytes: int) -> bool:
        return self.awaiting >= TOMBSTONES_MAX * bound_bytes

    def is_crowded(self, bound_bytes: int) -> bool:
        """Return whether the other databases leave the caches nothing."""
        return self.others >= TARGET * bound_bytes
