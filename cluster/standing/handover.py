"""What a node does when its disk has failed (disk.py): it gives up its leads, its leases and its commands.

A replica that is merely behind finishes what it has begun, and leads until the next one asks. This one may
never finish. So the commands that have proposed nothing are refused, and run again at the next replica.
"""

from typing import Any

from cluster.atomic.logged import LoggedExecution
from cluster.commits.votes import Role
from cluster.quorum.failure import Cause, Failure, refusal
from cluster.standing.disk import DiskJudge, Operation
from cluster.timing import timers

DISK_FAILED = refusal("CLUSTERDOWN the disk of this key's coordinator has failed", Cause.TRY_AGAIN)


class Handover:
    """`locks` are those of the node's commands. Each of the `scans` under way here is a callback that ends it
    with an error."""

    def __init__(self, coordinator: Any, judge: DiskJudge, locks: Any) -> None:
        self.coordinator, self.roster, self.judge, self.locks = coordinator, coordinator.roster, judge, locks
        self.scans: dict[Any, None] = {}
        self.wants_leases = True
        judge.observers.append(self.follow_verdict)

    def use_leases(self, wants_leases: bool) -> None:
        self.wants_leases = wants_leases
        self.coordinator.leases.holder.wanted = wants_leases and not self.judge.cause

    def successor(self, plan: Any, level: int) -> int:
        """Return the member that runs a partition's commands because this node's disk has failed, or -1."""
        member = self.roster.responsive(plan, level) if self.judge.cause else -1
        return -1 if member == self.roster.me else int(member)

    def passes_on(self, plan: Any, level: int, error: Failure) -> bool:
        """Return whether a command that has just failed here, and done nothing, shall run elsewhere. Where
        the other replicas are silent or demoted too, that is worth it only if the store was the reason."""
        self.judge.look()
        return self.successor(plan, level) >= 0 or (
            bool(self.judge.cause) and plan.readable > 1 and error.code in ("IOERR", "MISCONF"))

    def follow_verdict(self) -> None:
        """The verdict may change in the middle of a command, so the rest has a turn of its own."""
        self.use_leases(self.wants_leases)
        if self.judge.cause:
            self.coordinator.env.call_later(0, self.give_up_work)

    def give_up_work(self) -> None:
        self.resign()
        for execution in list(self.locks.running):
            if isinstance(execution, LoggedExecution) and self.successor(
                    execution.leader.election.plan, execution.leader.level) >= 0:
                execution.withdraw(DISK_FAILED)
        if self.judge.is_useless:
            for end in list(self.scans):
                end(None, DISK_FAILED)

    def tick(self) -> None:
        if self.judge.cause:
            self.resign()
        wait = self.judge.wait
        if self.judge.is_useless and wait is not None and wait.operation is not Operation.READ:
            self.coordinator.commits.sync_failed(self.judge.cause, only_hangs=True)

    def resign(self) -> None:
        for leader in list(self.coordinator.logs.leaders.values()):
            if leader.role is Role.LEADER or leader.election.waiters:
                successor = self.successor(leader.election.plan, leader.level)
                if successor >= 0:
                    leader.election.redirect(successor, timers.ASIDE)
                    leader.drain()
