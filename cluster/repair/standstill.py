"""Says why the moves that this node takes part in do not go on, for INFO and `resp-kv status`.

Only the node that has to take a step knows what it waits for. So each node speaks for itself, once it has
seen neither a step nor any data for a while. The conditions are those of moves.py, in the same order.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Any

from cluster.placement.assignment import AT_REST, FILLED, Assignment
from cluster.placement.moving import newcomers, next_replicas
from cluster.repair.shrinking import are_most, loses_majority

STILL_MS = 10_000
REASONS_MAX = 3
OLD_DATA = "an earlier copy to be handed over and dropped"


class Standstill:
    def __init__(self, moves: Any) -> None:
        self.moves, self.repairer = moves, moves.repairer
        self.progress: object = None
        self.progress_ms = 0
        self.due: set[int] = set()         # the partitions whose steps were proposed last

    def look(self, now_ms: int) -> None:
        """Call it regularly while partitions have to move."""
        batch = self.repairer.transfers.batches.get(self.moves.me)
        is_receiving = batch is not None and not batch.is_catch_up
        progress = self.moves.document.epoch, batch.done_bytes if is_receiving else 0
        if progress != self.progress:
            self.progress, self.progress_ms = progress, now_ms

    def complaint(self) -> str:
        """Return a sentence, or "" if data moves or nothing waits for this node."""
        document = self.moves.document
        if document is None or (document.is_at_rest and not document.unsettled) or (
                self.repairer.env.monotonic_ms < self.progress_ms + max(STILL_MS, 3 * self.moves.pause_ms())):
            return ""
        counts = Counter(filter(None, map(self.awaited, range(document.partitions), document.assignments)))
        return "; ".join(f"{count} {'partition waits' if count == 1 else 'partitions wait'} for {awaited}"
                         for awaited, count in counts.most_common(REASONS_MAX))

    def awaited(self, partition: int, where: Assignment) -> str:
        moves = self.moves
        if partition in self.due:
            return f"a majority of the voting nodes {self.names(dict(moves.document.voters))}"
        if not self.is_responsible(partition, where):
            return ""
        if not self.repairer.clock.agreed:
            return "most nodes to agree on the time"
        for members in where.readable, where.new:
            if not moves.mostly_live(members):
                return f"a connection to {self.absent(members)}"
        if where.stage == AT_REST:
            return self.before_beginning(partition)
        if where.stage == FILLED:
            return self.unaware(partition, where) or f"{self.names(where.old[:1])} to end its commands"
        return self.while_filling(partition, where)

    def is_responsible(self, partition: int, where: Assignment) -> bool:
        moves = self.moves
        if where.stage != AT_REST:
            return bool(moves.ends(where))
        return where.new != moves.document.target[partition] and bool(moves.leads(
            [*newcomers(moves.document, partition), *next_replicas(moves.document, partition)]))

    def before_beginning(self, partition: int) -> str:
        """A partition that only waits for its turn needs no explanation."""
        coming = newcomers(self.moves.document, partition)
        if self.moves.me in coming:
            return OLD_DATA if self.repairer.marks.tenure(partition) else ""
        absent = self.absent(self.moves.document.target[partition])
        return absent and f"a connection to {absent}"

    def while_filling(self, partition: int, where: Assignment) -> str:
        moves, part = self.moves, self.repairer.parts[partition]
        if absent := self.absent(where.newcomers):
            return f"a connection to {absent}"
        if partition in self.repairer.tenures.unwritten:
            return f"this node's store ({part.error})"
        if part.closed:
            return OLD_DATA
        if part.refilling:
            return "data from other replicas" + (f" (last error: {part.error})" if part.source else "")
        if not self.repairer.has_filled(partition):
            return "a damaged table to be mended"
        if filling := moves.still_filling(partition, where):
            return f"{self.names(filling)} to copy the data"
        if loses_majority(where) and moves.shrinking.asked.get(partition) == where:
            return self.unaware(partition, where) or "a comparison of the replicas"
        absent = self.absent(where.written)
        return "a majority in the commit log" + (absent and f" (no connection to {absent})")

    def unaware(self, partition: int, where: Assignment) -> str:
        knowing, dead = self.moves.knowing(partition, where), self.moves.document.dead
        if are_most(knowing, where.old, dead):
            return ""
        return f"{self.names(set(where.old) - {*knowing, *dead})} to store the topology"

    def absent(self, members: Iterable[int]) -> str:
        return self.names([member for member in members
                           if not self.moves.is_alive(member) and member not in self.moves.document.dead])

    def names(self, members: Iterable[int]) -> str:
        return ", ".join(map(self.repairer.name_of, sorted(members)))
