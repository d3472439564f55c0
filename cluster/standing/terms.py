"""Scans inside transactions and scripts, which run at the leader and cannot go to another replica.

In a whole database every write of a term passes its leader. So the leader makes its replica complete once in
each term, before the first such scan, and the command waits for that as it does for the disk.
"""

from collections.abc import Callable, Iterator
from typing import Any

from cluster.errors import StoreError
from cluster.quorum.failure import refusal
from cluster.quorum.outcome import BEING_REFILLED
from cluster.standing.completeness import Completeness, Proof
from cluster.standing.holdings import Holdings

WATCH_MS = 50
TOO_FEW = refusal("NOQUORUM too few replicas gave the keys of this database")


class Confirmation:
    """What a command waits for. Its execution sets `wake`."""

    def __init__(self) -> None:
        self.is_complete: bool | None = None
        self.wake: Callable[[], object] = lambda: None

    def end(self, is_complete: bool) -> None:
        self.is_complete = is_complete
        self.wake()


class GlobalCompleteness(Completeness):
    """Proves it among all data centres, for a node whose own proofs concern only its own. It holds for one
    topology, and stores nothing."""

    def __init__(self, local: Completeness) -> None:
        super().__init__(local.coordinator, local.inquiries)
        self.local_holdings = local.holdings
        self.all_holdings = Holdings(local.coordinator.roster, is_local=False)
        self.proofs = [Proof(self.all_holdings.mine, 0, None)]

    @property
    def holdings(self) -> Holdings:
        return self.all_holdings


class CompleteTerms:
    def __init__(self, completeness: Completeness) -> None:
        self.completeness = completeness
        self.of_all_centres: GlobalCompleteness | None = None
        self.terms: dict[int, int] = {}        # by log: the last term that began with all its keys

    def work_for(self, log: Any, term: int, execution: Any) -> Iterator[tuple[int, Confirmation]] | None:
        """Return what an Execution has to wait for before it scans (`Opening.work`), or None. Raises
        StoreError during a refill, which may take too long for a command that holds locks."""
        if self.completeness.coordinator.replica.is_refilling(log.partition):
            raise StoreError(BEING_REFILLED)
        if self.terms.get(log.group) == term or self.completeness_of(log).is_evident(1 << log.partition):
            return None
        return self.confirm(log, term, execution)

    def completeness_of(self, log: Any) -> Completeness:
        """The node's proofs follow its default read level, which may ask fewer replicas than a log has."""
        holdings, plan = self.completeness.holdings, self.completeness.coordinator.roster.plans[log.partition]
        if log.is_local or not holdings.is_local or plan.near == plan.everywhere:
            return self.completeness
        if self.of_all_centres is None or self.of_all_centres.local_holdings is not holdings:
            self.of_all_centres = GlobalCompleteness(self.completeness)
        return self.of_all_centres

    def confirm(self, log: Any, term: int, execution: Any) -> Iterator[tuple[int, Confirmation]]:
        """Raises StoreError."""
        confirmation = Confirmation()
        self.completeness_of(log).confirm(1 << log.partition, True, confirmation.end)
        while confirmation.is_complete is None:
            execution.note_progress()
            yield WATCH_MS, confirmation
        if not confirmation.is_complete:
            raise StoreError(TOO_FEW)
        self.terms[log.group] = term
