"""A start after which this node may have forgotten what it has acknowledged, as after a power cut.

Quorums overlap in one replica, so one that has forgotten and still answers would hide a write from a
majority. It therefore takes the state of a replica that has lost its disk, but keeps its data:

    its partitions are refilled    it is not read, and gets no lease, until it has been compared with all
                                   other replicas (round.py). Others in the same state answer it, too
    its logs have no vote          until an entry is complete without it, or with all replicas
                                   (commits/log.pyx)

While a replica stays away that may be the only one to know the latest writes, its partitions wait for it.
`accept_loss` ends that, and so does removing the member.

Sources: Liskov and Cowling, "Viewstamped Replication Revisited", 2012, section 4.3; Kafka's KIP-966.
"""

from typing import Any

from cluster.errors import StoreError


class SuspectStart:
    """`is_pending` until `begin`. `is_stored` once a restart would find the state, if the log is synced."""

    def __init__(self, repairer: Any, logs: Any, is_suspect: bool) -> None:
        self.repairer, self.logs, self.roster = repairer, logs, repairer.coordinator.roster
        self.is_pending, self.is_stored = is_suspect, not is_suspect
        self.was_suspect = is_suspect

    def begin(self) -> None:
        """Call it with the first plans, before anybody is answered. The state holds in memory even where the
        store refuses it. A partition without other replicas has nothing to learn."""
        if not self.is_pending:
            return
        self.is_pending, self.is_stored = False, True
        for part in self.repairer.parts.values():
            if part.others:
                self.forget_completeness(part)
                self.is_stored &= self.logs.forget_promises(part.plan)

    def forget_completeness(self, part: Any) -> None:
        if part.refilling:
            return
        try:
            self.repairer.marks.suspect(part.partition)
        except StoreError:
            self.is_stored = False
        self.repairer.lost(part)
        part.error = "this node may have lost its latest writes"

    def may_have_forgotten(self) -> bool:
        """Return whether this node may lack something that it has acknowledged, in or beside its partitions.

        A partition that is on its way here is no sign of that. But after a loss, only one that is whole again
        shows that the node has met the others."""
        parts = self.repairer.parts.values()
        if (self.was_suspect or self.repairer.marks.lost) and all(part.refilling for part in parts):
            return True
        return self.is_pending or any(part.refilling and not part.comes for part in parts)

    def accept_loss(self) -> int:
        """Stop waiting for the members that are down, until they are back. Return how many partitions they
        have held up."""
        held_up = self.held_up()
        self.repairer.excused.update(member for part in held_up for member in self.absent_from(part))
        for part in held_up:
            part.due_ms = self.repairer.env.monotonic_ms
        return len(held_up)

    def held_up(self) -> list[Any]:
        """Return the partitions for which this node cannot count again before a member is back."""
        if all(map(self.roster.is_alive, range(len(self.roster.members)))):
            return []
        return [part for part in self.repairer.parts.values() if self.absent_from(part)
                and ((part.refilling and not part.comes) or self.logs.abstains(part.plan))]

    def absent_from(self, part: Any) -> set[int]:
        return {member for member in part.others if not self.roster.is_alive(member)} - set(
            self.repairer.given_up())
