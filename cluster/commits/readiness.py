"""Elections ahead of the commands, where an election takes a distant round trip.

The first command of a log waits for its election. With 256 partitions and a few commands a second, most
commands of the first minutes would be such a first one, and again after each restart or change of replicas.
So a node whose commands have waited in two distant logs campaigns in all that it is expected to lead. A term
that no command uses sends no frames, and it lasts until another replica is elected.

These are ordinary campaigns, each made once. If one fails, the log's first command calls the next. A single
busy key or whole database causes none, so the other partitions stay without a leader (fence.py).
"""

from collections import deque
from contextlib import suppress
from typing import Any

from cluster.commits.proposing import propose_empty
from cluster.commits.votes import Role
from cluster.errors import StoreError
from cluster.leases.lengths import SPARE_MS
from cluster.quorum.levels import QUORUM

RECENT_MS = 60_000             # within which commands have to wait in two logs
REST_MS = 5000                 # between two passes over the partitions
CAMPAIGNS_MAX = 32             # that begin in one turn of the event loop


class Readiness:
    """`logs` is the CommitLogs."""

    def __init__(self, logs: Any) -> None:
        self.logs, self.coordinator, self.roster = logs, logs.coordinator, logs.coordinator.roster
        self.last_partition = -1                   # in which a command has waited for an election
        self.recent_until_ms = self.rest_until_ms = 0
        self.partitions: deque[int] = deque()      # that the current pass has yet to look at

    def note_wait(self, leader: Any) -> None:
        """A command is about to wait until a Leader is ready."""
        plan, now_ms = leader.election.plan, self.coordinator.env.monotonic_ms
        if leader.log.is_local or leader.role is not Role.FOLLOWER or not self.is_distant_leader(plan):
            return
        # Otherwise the command would read from afar after the election.
        self.coordinator.leases.holder.ask_at_once(plan)
        if plan.partition != self.last_partition and self.rest_until_ms <= now_ms < self.recent_until_ms:
            self.partitions = deque(range(len(self.roster.plans)))
            self.rest_until_ms = now_ms + REST_MS
        self.last_partition, self.recent_until_ms = plan.partition, now_ms + RECENT_MS

    def tick(self) -> None:
        campaigns = 0
        while self.partitions and campaigns < CAMPAIGNS_MAX:
            plan = self.roster.plans[self.partitions.popleft()]
            if not self.is_distant_leader(plan):
                continue
            leader = self.logs.leaders[2 * plan.partition]
            if leader.role is Role.FOLLOWER:
                campaigns += 1
                due_ms = self.coordinator.env.monotonic_ms + self.coordinator.defaults.write_timeout_ms
                leader.election.wait(ExpectedCommand(leader, due_ms))

    def is_distant_leader(self, plan: Any) -> bool:
        """Return whether this node should lead a partition that does not move, and its majority is far.
        Within one data centre, a round trip of some milliseconds only shows that the nodes are loaded."""
        near_ms = SPARE_MS if plan.near == plan.everywhere else 0
        return bool(plan.count == plan.readable and self.roster.preferred(plan, QUORUM) == self.roster.me
                    and self.roster.distance_at(plan, QUORUM) > near_ms)


class ExpectedCommand:
    """Waits for an election in place of a command (`Waiter` in election.py)."""

    def __init__(self, leader: Any, due_ms: int) -> None:
        self.leader, self.leader_due_ms = leader, due_ms

    def start(self) -> None:
        """A first entry rules out the earlier terms, which plain writes and shared batches wait for."""
        if not self.leader.complete:
            with suppress(StoreError):
                propose_empty(self.leader)

    def redirect(self, member: int) -> None:
        """Another replica leads, which serves as well."""

    def refuse(self, error: str, is_disk_full: bool) -> None:
        """No client waits for the outcome."""
