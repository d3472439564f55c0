"""What a stream has besides its entries: counters, groups, consumers and pending entries.

A group may have millions of pending entries, and they are needed in several orders. So beyond a few they
are kept in a temporary SQLite database, which moves to disk when it outgrows its cache.
"""

import sqlite3
import weakref
from collections import Counter
from collections.abc import Iterable, Iterator
from operator import itemgetter
from typing import Any, NamedTuple

SMALL_RECORDS = 2000
SMALL_NAME_BYTES = 256 << 10
ID_OF, BY_CONSUMER = itemgetter(0), itemgetter(1, 0)

Pending = tuple[bytes, bytes, int, int]    # id, consumer, time of the last delivery, number of deliveries
Unassigned = tuple[bytes, None, int, int]  # the format names the consumer later


class Counters(NamedTuple):
    entries_added: int
    deleted_id: bytes


class Consumer(NamedTuple):
    seen_ms: int
    active_ms: int


# The owner of the entries that XNACK has released. Redis does not list it among the consumers.
NOBODY = Consumer(0, -1)


class Group(NamedTuple):
    """`number` names it in the PendingEntries. `entries_read` is -1 if that is unknown."""

    number: int
    name: bytes
    last_id: bytes
    entries_read: int
    consumers: dict[bytes, Consumer]


class PendingEntries:
    """Those of all groups of one stream. They are `held` in memory, by group and id, while they are few.
    Then they all move to the `database`, if they `may_spill`."""

    def __init__(self, *, may_spill: bool = True) -> None:
        self.may_spill = may_spill
        self.count = self.name_bytes = 0
        self.held: dict[int, dict[bytes, Any]] = {}
        self.database: sqlite3.Connection | None = None

    def add(self, group: Group, entries: Iterable[Pending | Unassigned]) -> None:
        """An id that the group has already is ignored."""
        rest = iter(entries)
        if self.database is None:
            self._hold(self.held.setdefault(group.number, {}), rest)
        if self.database is not None:
            self.count += _insert(self.database, group.number, rest)

    def assign(self, group: Group, consumer: bytes, ids: Iterable[bytes]) -> int:
        """Give these entries to a consumer. Returns how many of them were pending, and unassigned."""
        if self.database is not None:
            update = "UPDATE pending SET consumer = ? WHERE number = ? AND id = ? AND consumer IS NULL"
            return self.database.executemany(update, ((consumer, group.number, id) for id in ids)).rowcount
        held, count = self.held.get(group.number, {}), 0
        for id in ids:
            if (entry := held.get(id)) and entry[1] is None:
                held[id] = id, consumer, entry[2], entry[3]
                count += 1
        return count

    def of(self, group: Group) -> Iterator[Pending]:
        """Yield them in the order of their ids."""
        if self.database is None:
            return iter(sorted(self.held.get(group.number, {}).values()))
        query = "SELECT id, consumer, delivered_ms, count FROM pending WHERE number = ? ORDER BY id"
        return self.database.execute(query, [group.number])

    def ids_by_consumer(self, group: Group) -> Iterator[bytes]:
        if self.database is None:
            return map(ID_OF, sorted(self.held.get(group.number, {}).values(), key=BY_CONSUMER))
        query = "SELECT id FROM pending WHERE number = ? ORDER BY consumer, id"
        return map(ID_OF, self.database.execute(query, [group.number]))

    def counts_by_consumer(self, group: Group) -> dict[bytes, int]:
        if self.database is not None:
            query = "SELECT consumer, count(*) FROM pending WHERE number = ? GROUP BY consumer"
            return dict(self.database.execute(query, [group.number]))
        return Counter(consumer for _, consumer, _, _ in self.held.get(group.number, {}).values())

    def ids(self) -> Iterator[bytes]:
        """Yield each id that is pending in any group once, in order."""
        if self.database is None:
            return iter(sorted({id for held in self.held.values() for id in held}))
        return map(ID_OF, self.database.execute("SELECT DISTINCT id FROM pending ORDER BY id"))

    def _hold(self, held: dict[bytes, Any], entries: Iterator[Pending | Unassigned]) -> None:
        """Take entries until there are none left, or too many for memory."""
        for entry in entries:
            if entry[0] not in held:
                held[entry[0]] = entry
                self.count += 1
            if self.may_spill:
                self.name_bytes += len(entry[1] or b"")
                if self.count > SMALL_RECORDS or self.name_bytes > SMALL_NAME_BYTES:
                    self._spill()
                    return

    def _spill(self) -> None:
        self.database = sqlite3.connect("")
        weakref.finalize(self, self.database.close)
        self.database.execute("CREATE TABLE pending (number INT, id BLOB, consumer BLOB, delivered_ms INT, "
                              "count INT, PRIMARY KEY (number, id)) WITHOUT ROWID")
        for number, held in self.held.items():
            _insert(self.database, number, held.values())
        self.held.clear()


def _insert(database: sqlite3.Connection, number: int, entries: Iterable[Pending | Unassigned]) -> int:
    insert = f"INSERT OR IGNORE INTO pending VALUES ({number}, ?, ?, ?, ?)"
    return database.executemany(insert, entries).rowcount


class StreamState(NamedTuple):
    """`counters` is None for a stream of Redis before 7.0. The times of deliveries `are_exact` unless they
    had to be worked out from idle times."""

    last_id: bytes
    counters: Counters | None
    groups: list[Group]
    pending: PendingEntries
    are_exact: bool = True

    def is_small(self) -> bool:
        """Return whether all of it may be sent in one command. Names are stored with each pending entry."""
        names = [name for group in self.groups for name in (group.name, *group.consumers)]
        name_bytes = sum(map(len, names)) + self.pending.count * max(map(len, names), default=0)
        return len(names) + self.pending.count <= SMALL_RECORDS and name_bytes <= SMALL_NAME_BYTES
