"""What the other replicas have to do with a member's dead data: it may go only when repair has proved that
all of them have the deletes (decision 0011)."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from resp_kv.dead_data import DeadData


class Replicas:
    """`wake` makes an idle node begin the rounds that were asked for."""

    def __init__(self, cluster_node: Any, wake: Callable[[], None]) -> None:
        self.cluster_node, self.wake = cluster_node, wake
        self.repairer, self.coordinator = cluster_node.repairer, cluster_node.coordinator

    @property
    def is_member(self) -> bool:
        return self.cluster_node.document is not None

    def explain(self, sizes: DeadData) -> DeadData:
        """Return the estimate with what holds it."""
        if not self.is_member or not (sizes.awaiting_bytes or sizes.held.get("hints")):
            return sizes
        absent = tuple(sorted(map(self.repairer.name_of, self.absent_members())))
        return replace(sizes, waits_for="absent" if absent else self.obstacle(), absent_nodes=absent)

    def absent_members(self) -> list[int]:
        """Return those that share a partition with this node, or for which it keeps hints."""
        roster, tallies = self.coordinator.roster, self.coordinator.hints.tallies
        return [member for member in self.cluster_node.document.present
                if member != roster.me and not roster.is_alive(member) and (
                    tallies[member].count
                    or any(member in part.others for part in self.repairer.parts.values()))]

    def obstacle(self) -> str:
        if self.coordinator.hints.oldest_hlc():
            return "hints"
        has_failed = any(part.error is not None for part in self.repairer.parts.values())
        return "failed_repair" if has_failed else "repair"

    def expiry_ms(self) -> int:
        """Return the time by which the estimate judges deadlines. A string may shrink only a moment after its
        deadline, and that wait must not be blamed on an absent node."""
        return int(self.cluster_node.marker_time().now_ms or self.repairer.clock.now_ms)

    def comparable_parts(self) -> list[Any]:
        """Return the partitions here whose replicas are all reachable."""
        absent = set(self.absent_members()) if self.is_member else set()
        return [part for part in self.repairer.parts.values() if absent.isdisjoint(part.others)]
