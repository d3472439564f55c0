"""Leaving out the keys that have nothing for a blocking command with many slots.

A reader of 300 streams repeats its command for each entry, and 299 of them are as they were. So the command
first reads only the fingerprints of its keys (cluster/requests/fingerprints.pyx), at its read level. It is
then run without the keys that have no value, and without the streams in whose present record the same
question has found nothing before. The keys of one slot change together, so all or none of them are left out.

A key that a notification names is never left out. During a fault a coordinator may answer by another record
than the one whose fingerprint was read, so answers are forgotten every RENEW_MS (waiters.py).
"""

from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

from cluster.placement.keys import unit_of
from cluster.requests.fingerprints import read_fingerprints
from resp_kv.commands.streams.reading import SEEN_EVERY_MS, ReadOptions
from resp_kv.errors import CommandError
from resp_kv.routing.blocking.arguments import READING, position_of

SLOTS_MIN = 8                        # for fewer, the filter would save less than its own read costs
ANSWERS_MAX = 100_000                # of one node
LAST_ID = -1                         # asks what `$` stands for

Fingerprint = tuple[int, int]        # timestamp, and digest or 0
Question = tuple[Fingerprint | None, bytes, int]       # the record, the id, and who asks
Versions = dict[bytes, int]          # stored key -> timestamp of its newest write


class KeyFilter:
    """That of one command, whose stored `keys` differ. `blocked` is the node's BlockedClients, whose
    `vain_reads` gives the id behind which a Question has found nothing."""

    def __init__(self, blocked: Any, command: Any, args: list[bytes], keys: list[bytes]) -> None:
        self.blocked, self.keys = blocked, keys
        self.known: dict[Question, bytes] = blocked.vain_reads
        self.units = dict(zip(keys, map(unit_of, keys), strict=True))
        self.options: Any = ReadOptions(args, command.name) if command.name in READING else None
        self.ids: dict[bytes, bytes] = dict(zip(keys, self.options.ids, strict=True)) if self.options else {}
        self.fingerprints: dict[bytes, Fingerprint | None] = {}
        self.asker = 0

    def read(self, levels: Any, then: Callable[[], None]) -> None:
        """Read the fingerprints anew. A consumer asks anew whenever it has to note that it is there."""
        def take(fingerprints: list[Fingerprint | None]) -> None:
            self.fingerprints = dict(zip(self.keys, fingerprints, strict=True))
            then()

        if len(self.known) > ANSWERS_MAX:
            self.known.clear()
        if self.options and self.options.group is not None:
            period = self.blocked.node.now_ms // SEEN_EVERY_MS
            self.asker = hash((self.options.group, self.options.consumer, period))
        read_fingerprints(self.blocked.coordinator, self.keys, levels, take)

    def versions(self) -> Versions:
        """Return the versions at which streams had nothing. A pop may wait before it has tried every key."""
        return {key: found[0] for key, found in self.fingerprints.items() if found and self.options}

    def last_ids(self) -> dict[bytes, bytes]:
        """Return the ids that `$` is known to stand for. Those of one slot have to be read together."""
        sizes = Counter(self.units.values())
        return {key: self.known.get((found, b"$", LAST_ID), b"$") if found[1] else b"0-0"
                for key, found in self.fingerprints.items() if found and sizes[self.units[key]] == 1}

    def to_try(self, besides: Iterable[bytes]) -> list[bytes]:
        """Return the keys that may have something, and those `besides`, in the order of the command."""
        keys = list(besides)
        for key, found in self.fingerprints.items():
            if found is None or (found[1] if self.options is None else self.may_have_entries(key, found)):
                keys.append(key)
        return self.with_their_slots(keys)

    def may_have_entries(self, key: bytes, found: Fingerprint) -> bool:
        """A stream that does not exist gives an error to a consumer, and for a bad id."""
        question = found, self.ids[key], self.asker
        if question in self.known:
            return False
        if found[1] or self.options.group is not None:
            return True
        try:
            position_of(self.ids[key])
        except CommandError:
            return True
        self.known[question] = self.ids[key]
        return False

    def with_their_slots(self, keys: Iterable[bytes]) -> list[bytes]:
        units = {self.units[key] for key in keys}
        return [key for key, unit in self.units.items() if unit in units]

    # -- what reads have found, at the versions `seen` or else at the coordinators -------------

    def note_nothing(self, keys: list[bytes], seen: Versions | None = None) -> None:
        """These streams have nothing behind their ids."""
        for key in keys:
            if self.ids[key] != b"$" and self.is_read(key, seen):
                self.known[self.fingerprints[key], self.ids[key], self.asker] = self.ids[key]

    def note_last_ids(self, last_ids: dict[bytes, bytes], seen: Versions | None) -> None:
        for key, last_id in last_ids.items():
            if self.ids[key] == b"$" != last_id:
                self.ids[key] = last_id
                if self.is_read(key, seen):
                    self.known[self.fingerprints[key], b"$", LAST_ID] = last_id

    def is_read(self, key: bytes, seen: Versions | None) -> bool:
        """Return whether a key has the fingerprint of a value, and the read has shown nothing older."""
        found = self.fingerprints.get(key)
        return bool(found and found[1] and (seen is None or seen.get(key, 0) >= found[0]))


def filter_for(blocked: Any, command: Any, args: list[bytes], keys: list[bytes]) -> KeyFilter | None:
    """Return None if the keys are few, a stream is named twice, or each miss is an event."""
    if len(keys) < SLOTS_MIN or "m" in blocked.node.observers.events.chosen or (
            command.name in READING and len(command.keys_of(args)) > len(keys)):
        return None
    key_filter = KeyFilter(blocked, command, args, keys)
    return key_filter if len(set(key_filter.units.values())) >= SLOTS_MIN else None
