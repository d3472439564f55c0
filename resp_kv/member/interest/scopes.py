"""The partitions and prefixes that the tracking clients of this node need to hear of (registrations.py)."""

from collections.abc import Iterable, Iterator
from typing import Any

from cluster.placement.keys import SLOTS
from resp_kv.commands.connections.transactions import in_databases
from resp_kv.commands.table import row_of
from resp_kv.errors import ProtocolError
from resp_kv.resp.encoding import decoded_commands

PREFIX_BYTES_MAX = 256             # a longer prefix is registered by its beginning
LOOKAHEAD_BYTES = 64 << 10         # of a pipeline

Scope = int | bytes                # a partition, or a prefix
Commands = Iterable[tuple[int, Any, list[bytes]]]      # the logical database, row and words of each


class Scopes:
    def __init__(self, node: Any, roster: Any) -> None:
        self.node = node
        self.roster = roster
        self.tracking = node.observers.tracking
        self.tracking.table.count_slots()

    def of_broadcast(self, tracker: Any) -> list[Scope]:
        return [prefix[:PREFIX_BYTES_MAX] for prefix in tracker.prefixes]

    def commands_ahead(self, client: Any) -> Commands:
        """Return the next commands that a waiting client has sent."""
        try:
            lines, _ = decoded_commands(client.peek_input(LOOKAHEAD_BYTES))
        except ProtocolError:
            return []
        known = [(row, words) for words in lines
                 if words and (row := row_of(words)) is not None and row.arity_fits(len(words))]
        return list(in_databases(client, known))

    def needed(self) -> set[Scope]:
        """Return the scopes of which a client may have a copy, or be about to get one. Keys are remembered
        by their names alone, so any of them may be from a whole database."""
        count = len(self.roster.plans)
        slots = self.tracking.table.keys_by_slot
        remembered = sum([1 << one for one in {slot * count // SLOTS for slot in slots}])
        prefixes: set[Scope] = set()
        partitions = 0
        for client, tracker in self.tracking.trackers.items():
            if tracker.broadcast:
                prefixes.update(self.of_broadcast(tracker))
            elif client.replies.count or client.queued or client in self.tracking.held:
                partitions |= tracker.partitions
            elif remembered:
                partitions |= tracker.partitions & remembered | tracker.whole_partitions
        return prefixes.union(numbers_in(partitions))


def numbers_in(partitions: int) -> Iterator[int]:
    while partitions:
        partition = partitions.bit_length() - 1
        partitions ^= 1 << partition
        yield partition
