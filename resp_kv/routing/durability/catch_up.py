"""How a connection's writes reach every replica that answers, while some replicas are absent.

An absent replica may hold one of the copies that a level has counted, and cannot be asked. If the absent ones
could not have met that level by themselves, each write is also on a replica that answers, or in a fallback's
hint for one. So every answering replica has all the writes after two steps (questions.py):

    HINTS      the fallbacks have handed over their hints
    COMPARE    then each pair of answering replicas has compared the written partitions

The result belongs to the connection. It survives the time-out of a command, and the next command compares
only the partitions that were written since.
"""

from typing import Any

from cluster.commits.votes import positions_of
from resp_kv.routing.durability.questions import Kind, Questions

RETRY_MS = 500


class CatchUp:
    """All replicas of the partitions in `compared`, other than the `absent` ones, have the writes."""

    def __init__(self, questions: Questions) -> None:
        self.questions, self.env = questions, questions.coordinator.env
        self.absent: frozenset[int] = frozenset()
        self.compared: dict[int, int] = {}         # partition -> the epoch of its replicas
        self.is_running, self.retry_ms = False, 0

    def forget(self, plans: list[Any]) -> None:
        """Note that these partitions have been written again. No attempt may be running."""
        for plan in plans:
            self.compared.pop(plan.partition, None)

    def lacking(self, plans: list[Any]) -> list[Any]:
        return [plan for plan in plans if self.compared.get(plan.partition) != plan.since]

    def start(self, plans: list[Any], absent: frozenset[int]) -> bool:
        """Begin an attempt, unless one is running or has just failed. Return whether one was begun."""
        if self.is_running or self.env.monotonic_ms < self.retry_ms:
            return False
        if absent != self.absent:
            self.absent, self.compared = absent, {}
        due = self.lacking(plans)
        if not due:
            return False

        def compare(are_handed_over: bool) -> None:
            if are_handed_over:
                self.questions.ask(Kind.COMPARE, due, absent=absent, then=end)
            else:
                end(False)

        def end(succeeded: bool) -> None:
            self.is_running = False
            if succeeded:
                self.compared.update({plan.partition: plan.since for plan in due})
            else:
                self.retry_ms = self.env.monotonic_ms + RETRY_MS

        self.is_running = True
        self.questions.ask(Kind.HINTS, due, absent=absent, then=compare)
        return True


def may_hold_alone(absent: frozenset[int], plan: Any, need: Any) -> bool:
    """Return whether the absent members may have the only copies of a write that has met a Need. A replica
    that comes or goes is not compared, so it counts as absent."""
    positions = positions_of(plan, [*absent, *plan.replicas[plan.readable:]])
    return bool(need.hint_counts or need.is_met(positions))
