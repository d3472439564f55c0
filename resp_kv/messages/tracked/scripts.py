"""The keys that change while scripts of tracking clients are at their leaders.

What a script has read is known only when it returns. So while any is in flight, changes are numbered and
kept, once for all clients. One that had to be forgotten counts as a change of every key.
"""

from collections import OrderedDict
from collections.abc import Container
from typing import Any, NamedTuple

CHANGES_MAX = 10_000


class Change(NamedTuple):
    """`writer` is the id of a client, or 0. `other_number` is that of the last change by anybody else."""

    number: int = 0
    writer: int = 0
    other_number: int = 0

    def last_unless_by(self, writer: int) -> int:
        return self.other_number if writer == self.writer else self.number


NO_CHANGE = Change()


class ScriptsInFlight:
    """`held` are the clients whose command runs in several steps."""

    def __init__(self, held: Container[Any]) -> None:
        self.held = held
        self.began: OrderedDict[Any, int] = OrderedDict()      # client -> the last change before its scripts
        self.changes: OrderedDict[tuple[bytes, bool], Change] = OrderedDict()  # True: for weak readers only
        self.forgotten = NO_CHANGE
        self.number = 0

    def begin(self, client: Any) -> None:
        self.began[client] = self.number

    def end(self, client: Any) -> None:
        self.began.pop(client, None)
        if not self.began:
            self.changes.clear()

    def note(self, key: bytes, by: Any, weak_readers_only: bool) -> None:
        self.end_answered(by)
        if not self.began:
            return
        self.number += 1
        writer = 0 if by is None else by.id
        before = self.changes.pop((key, weak_readers_only), NO_CHANGE)
        self.changes[key, weak_readers_only] = Change(self.number, writer, before.last_unless_by(writer))
        if len(self.changes) > CHANGES_MAX:
            _, oldest = self.changes.popitem(last=False)
            other_number = max(oldest.other_number, self.forgotten.last_unless_by(oldest.writer))
            self.forgotten = Change(oldest.number, oldest.writer, other_number)

    def end_answered(self, writer: Any) -> None:
        while self.began:
            client = next(iter(self.began))
            if client is writer or client.replies.count or client in self.held:
                return
            self.end(client)

    def has_missed(self, client: Any, key: bytes, reads_weakly: bool) -> bool:
        """Return whether somebody else may have changed a key since a client's scripts left."""
        changes = (self.forgotten, self.changes.get((key, False), NO_CHANGE),
                   self.changes.get((key, reads_weakly), NO_CHANGE))
        return max([change.last_unless_by(client.id) for change in changes]) > self.began[client]
