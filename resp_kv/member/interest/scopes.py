"""The partitions and prefixes that the tracking clients of this node need to hear of (registrations.py)."""

from collections.abc import Iterable
from typing import Any

from cluster.placement.databases import is_whole
from cluster.placement.keys import KEY_BYTES_MAX, SLOTS, stored_key
from resp_kv.commands.connections.transactions import in_databases
from resp_kv.commands.table import row_of
from resp_kv.errors import ProtocolError
from resp_kv.messages.monitors import SCRIPTS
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
        self.tracking.count_slots()

    def of_broadcast(self, tracker: Any) -> list[Scope]:
        return [prefix[:PREFIX_BYTES_MAX] for prefix in tracker.prefixes or (b"",)]

    def read_by(self, tracker: Any, commands: Commands) -> list[Scope]:
        """Return the partitions that these commands may read, and note them in the client's Tracker. A script
        stays within the slot of its keys, or within its whole database."""
        partitions = []
        for db, row, args in commands:
            is_script = row.name in SCRIPTS
            if is_script or "readonly" in row.flags:
                database, keys = self.node.keyspaces[db].database, row.keys_of(args)
                in_whole = is_whole(database)
                for key in [b""] if in_whole and (keys or is_script) else keys:
                    partition = self.roster.plan_for(stored_key(database, key[:KEY_BYTES_MAX])).partition
                    tracker.partitions |= 1 << partition
                    tracker.whole_partitions |= in_whole << partition
                    partitions.append(partition)
        return partitions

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
        remembered = sum([1 << one for one in {slot * count // SLOTS for slot in self.tracking.keys_by_slot}])
        prefixes: set[Scope] = set()
        partitions = 0
        for client, tracker in self.tracking.trackers.items():
            if tracker.broadcast:
                prefixes.update(self.of_broadcast(tracker))
            elif client.replies.count or client.queued or client in self.tracking.held:
                partitions |= tracker.partitions
            elif remembered:
                partitions |= tracker.partitions & remembered | tracker.whole_partitions
        return prefixes | {partition for partition in range(count) if partitions >> partition & 1}
