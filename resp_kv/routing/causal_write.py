"""A write with a context first reads from a quorum, so that its dot is above all acknowledged ones.

Such a write is never stamped again, and a plain SET with a greater dot would cover it. The read only advances
this node's clock. It therefore needs no lock, and a replica that refuses it has still shown its clock.
"""

from collections.abc import Callable
from typing import Any

from cluster.quorum import outcome
from cluster.quorum.failure import Failure, refusal
from cluster.quorum.levels import stamping_level
from cluster.requests.reads import WritersOwnSink

POLL_MS = 2


class CausalWrite(WritersOwnSink):  # type: ignore[misc]  # a compiled class without a stub
    """Runs a KV.SET or KV.DEL with a context, and calls `then(encoded reply, Failure)` once."""

    def __init__(self, router: Any, job: Any, then: Callable[[bytes | None, str | None], None]) -> None:
        self.router, self.job, self.then = router, job, then

    def start(self) -> None:
        coordinator, levels, key = self.router.coordinator, self.job.levels, self.job.stored[0]
        plan = coordinator.roster.plan_for(key)
        level = stamping_level(levels.write, max(plan.set_sizes()))
        if level == 1:
            self.router.run(self.job, self.then)
        else:
            coordinator.read(key, level, levels.write_timeout_ms, self, levels.flags)

    def finished(self, request: Any) -> None:
        self.decide(request, request.text)     # a replica that refuses later replaces the request's text

    def decide(self, request: Any, failure: Failure) -> None:
        """Where too few replicas are reached, the write is refused in its own words, or run elsewhere."""
        tally = request.tally
        if request.not_begun or tally.need.is_met(tally.acks | tally.refused):
            self.router.run(self.job, self.then)
        elif tally.need.is_possible(tally.acks | tally.refused, tally.open):   # a refusal has ended the read
            self.router.coordinator.env.call_later(POLL_MS, lambda: self.decide(request, failure))
        elif failure.code == "TIMEOUT":
            roster = self.router.coordinator.roster
            limit = outcome.directive_of(roster, request.timeout_ms, True)
            level = outcome.of_level(self.job.levels.write, True, outcome.silent_in(roster, request, False))
            self.then(None, refusal(
                f"TIMEOUT too few replicas responded within {request.timeout_ms} ms ({level}{limit})"))
        else:
            self.then(None, failure if failure.definite else refusal(failure))
