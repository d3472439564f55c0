"""Entries that a restart has found in a commit log, and not in the data.

With `appendfsync always` a replica acknowledges an entry when its log has it on disk, and its data only in
memory (leader.pyx). After a power cut it may thus lack the data of an acknowledged write, and cannot tell
that from an entry which was never chosen. The invariant: no replica vouches for a key while its log holds a
write of it that it may have acknowledged, and has not applied. Reads of such a key wait, scans use other
replicas, and the replica calls an election.

The wait ends when the write is applied or has left the log. It leaves only if it was never chosen, or if a
majority has synced its data.
"""

from typing import Any

from cluster.errors import StoreError
from cluster.versions.state import DamagedState, from_record, merge

Write = tuple[bytes, int]      # a stored key, and the latest timestamp in its version


class UnappliedEntries:
    """`logs` is the CommitLogs."""

    def __init__(self, logs: Any) -> None:
        self.logs, self.replica = logs, logs.coordinator.replica
        self.writes: dict[int, set[Write]] = {}                # by group
        self.seen: dict[int, tuple[int, ...]] = {}             # by group: the state at the last look

    def find(self) -> None:
        """Call it at the start, before any frame is taken."""
        for group, leader in self.logs.leaders.items():
            if writes := {write for write, version in leader.log.writes().items() if self.lacks(version)}:
                self.writes[group] = writes
        self.publish()

    def tick(self) -> None:
        before = sum(map(len, self.writes.values()))
        for group in list(self.writes):
            leader = self.logs.leaders[group]
            self.review(group, leader.log)
            if group in self.writes and not leader.election.has_target():
                leader.election.establish()
        if sum(map(len, self.writes.values())) < before:
            self.publish()

    def review(self, group: int, log: Any) -> None:
        state = log.accepted, log.last, log.count, self.replica.writes
        if self.seen.get(group) != state:
            self.seen[group] = state
            versions = log.writes()
            self.writes[group] = {write for write in self.writes[group]
                                  if write in versions and self.lacks(versions[write])}
            if not self.writes[group]:
                del self.writes[group]

    def lacks(self, version: Any) -> bool:
        """Return whether applying a Version would change the data. A later stamp there proves nothing, since
        the writes of different logs merge."""
        try:
            stored = self.replica.store.fetch_version(version.key)
            state = None if stored is None else from_record(*stored.fields)
            return bool(state is None or merge(state, from_record(*version.fields)) != state)
        except (StoreError, DamagedState):
            return True

    def publish(self) -> None:
        self.replica.unapplied = {key for writes in self.writes.values() for key, _ in writes} or None
        self.replica.unapplied_partitions = sum({1 << (group >> 1) for group in self.writes})
        reads = self.replica.waiting_reads.copy()
        self.replica.waiting_reads.clear()
        for read in reads:
            read()
