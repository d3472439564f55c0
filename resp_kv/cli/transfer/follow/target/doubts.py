"""The keys that may differ from the source's, because a command's result cannot be replayed (effects.py).

Whatever is computed from such a *doubtful* key is doubtful too, until it is deleted or copied from the source
(repairs.py). Each database has a set of them, which moves with SWAPDB. A key enters it before its command is
applied, and leaves it only behind a checkpoint, so a stream that is read again finds all that it needs.

Commands on doubtful keys are still tried, so that a busy key stays about current. But the key may be absent
here, or lack a path or have another type, so their errors do not stop the import.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from resp_kv.cli.transfer.follow import effects
from resp_kv.cli.transfer.follow.effects import Words
from resp_kv.cli.transfer.follow.target.deadlines import PORTION, portions
from resp_kv.cli.transfer.follow.target.keys import DOUBTFUL
from resp_kv.cli.transfer.follow.target.lanes import Lanes


@dataclass
class Doubt:
    """The doubtful `keys` of one database, and the changes of its set that are not written yet. `touched` has
    those that a command has named since it was last cleared."""

    keys: set[bytes] = field(default_factory=set)
    added: set[bytes] = field(default_factory=set)
    removed: set[bytes] = field(default_factory=set)
    touched: set[bytes] = field(default_factory=set)

    def add(self, keys: Iterable[bytes]) -> None:
        for key in keys:
            if key not in self.keys:
                self.keys.add(key)
                self.added.add(key)
                self.removed.discard(key)
            self.touched.add(key)

    def remove(self, keys: Iterable[bytes]) -> None:
        for key in self.keys.intersection(keys):
            self.keys.remove(key)
            self.removed.add(key)
            self.touched.discard(key)


class Doubts:
    """`of` has the databases that have ever had a doubtful key."""

    def __init__(self, lanes: Lanes) -> None:
        self.lanes, self.nodes = lanes, lanes.nodes
        self.of: dict[int, Doubt] = {}

    def __len__(self) -> int:
        return sum([len(doubt.keys) for doubt in self.of.values()])

    def load(self, databases: Iterable[int]) -> None:
        self.of.clear()
        for database in databases:
            cursor = None
            while cursor != b"0":
                self.lanes.lease.keep()
                cursor, keys = self.nodes.call(database, "SSCAN", DOUBTFUL, cursor or 0, "COUNT", PORTION)
                if keys:
                    self.of.setdefault(database, Doubt()).keys.update(keys)

    def add(self, database: int, keys: Iterable[bytes]) -> None:
        self.of.setdefault(database, Doubt()).add(keys)

    def has_any(self, database: int, keys: Iterable[bytes]) -> bool:
        return database in self.of and not self.of[database].keys.isdisjoint(keys)

    def note(self, database: int, name: bytes, words: Words, keys: Words, into: int | None) -> None:
        """Take in a command before it is queued. It writes `into` that database, or none that is followed."""
        doubt = self.of.get(database)
        named = doubt.keys.intersection(keys) if doubt else set()
        if doubt and name in (b"del", b"unlink"):
            doubt.remove(named)
            return
        if doubt:
            doubt.touched |= named
        if into is not None and (named or effects.may_differ(name, words)):
            self.add(into, effects.written_keys(name, keys))
        elif into is not None and into != database and into in self.of:
            self.of[into].touched |= self.of[into].keys.intersection(keys)

    def store_added(self) -> None:
        for database, doubt in self.of.items():
            if doubt.added:
                self.lanes.run_now(database, portions(b"SADD", DOUBTFUL, doubt.added))
                doubt.added.clear()

    def store_removed(self) -> None:
        """Call this only when the checkpoint has passed all that was noted."""
        for database, doubt in self.of.items():
            if doubt.removed:
                self.lanes.run_now(database, portions(b"SREM", DOUBTFUL, doubt.removed))
                doubt.removed.clear()
