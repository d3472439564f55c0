"""A command that has taken long at its coordinator, from then until its end.

    Invariant: the time that a command takes is no reason to run it again.

A run that is thrown away for being slow is followed by one that is just as slow, so that would never end.
During a run, the node's busy signal keeps its place as the leader, and keeps everybody waiting. But a command
may need further turns: to confirm its keys, to load a collection, or to commit a large entry. By then the
leases have run out and all time-outs are overdue. So from its first long step on, the command

    stays busy          the signals go on, so the others excuse a silence and call no election
    keeps the lead      its node gives way to no candidate, and renews the lease that binds the other voters
    reports progress    so its Deadline, its sender and the commands behind it go on waiting

Safety needs none of this, and a leader without a majority steps down as usual. It all ends when the command
has done no work for a time-out and for as long as its longest step took, since it has met a fault then.
"""

from collections.abc import Sequence
from typing import Any

from cluster.branches import reached
from cluster.bus.work import LOGGED_COMMAND

LONG_STEP_MS = 100             # a shorter one leaves most of a lease
RENEW_PERIOD_MS = 100


class LongCommand:
    """Supports an Execution. `slot` is that of its first key, and `elections` are those of its logs."""

    def __init__(self, execution: Any, slot: int, elections: Sequence[Any]) -> None:
        self.execution, self.slot, self.elections = execution, slot, elections
        self.env, self.defaults = execution.coordinator.env, execution.coordinator.defaults
        self.patience_ms: int = self.defaults.write_timeout_ms
        self.until_ms = 0          # 0 while it gets no support

    def note_work(self, step_ms: int) -> None:
        """A step of the command has just ended, after so long."""
        if not self.until_ms:
            reached("a long command keeps the lead")
            for election in self.elections:
                election.long_commands += 1
            # Not at once: a renewal may let other commands run, and this one is not through with its step.
            self.env.call_later(0, self.renew)
        self.patience_ms = max(self.patience_ms, step_ms)
        self.until_ms = self.env.steady_ms() + self.patience_ms

    def renew(self) -> None:
        if self.execution.task is None or self.env.steady_ms() >= self.until_ms:
            self.until_ms = 0
            for election in self.elections:
                election.long_commands -= 1
            return
        self.env.call_later(RENEW_PERIOD_MS, self.renew)
        if not self.defaults.is_short(self.execution.task.levels.write_timeout_ms):
            self.execution.report_progress()
        if any(election.keeps_lead() for election in self.elections):
            self.env.signal_busy(self.slot | LOGGED_COMMAND)
        for election in self.elections:
            election.renew_lease()
