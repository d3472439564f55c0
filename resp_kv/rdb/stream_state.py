"""What a stream has besides its entries: counters, groups, consumers and pending entries.

A group may have millions of pending entries, and they are needed in several orders. So they are kept in a
temporary SQLite database, which moves to disk when it outgrows its cache.
"""

import sqlite3
import weakref
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Any, NamedTuple

SMALL_RECORDS = 2000
SMALL_NAME_BYTES = 256 << 10

Pending = tuple[bytes, bytes, int, int]    # id, consumer, time of the last delivery, number of deliveries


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
    """Those of all groups of one stream. The database is created only when there is one."""

    def __init__(self) -> None:
        self.count = 0

    @cached_property
    def database(self) -> sqlite3.Connection:
        database = sqlite3.connect("")
        weakref.finalize(self, database.close)
        database.execute("CREATE TABLE pending (number INT, id BLOB, consumer BLOB, delivered_ms INT, "
                         "count INT, PRIMARY KEY (number, id)) WITHOUT ROWID")
        return database

    def add(self, group: Group, entries: Iterable[Pending]) -> None:
        insert = f"INSERT OR IGNORE INTO pending VALUES ({group.number}, ?, ?, ?, ?)"
        self.count += self.database.executemany(insert, entries).rowcount

    def assign(self, group: Group, consumer: bytes, ids: Iterable[bytes]) -> int:
        """Give these entries to a consumer. Returns how many of them were pending."""
        update = f"UPDATE pending SET consumer = ? WHERE number = {group.number} AND id = ?"
        return self.database.executemany(update, ((consumer, id) for id in ids)).rowcount

    def of(self, group: Group) -> Iterator[Pending]:
        """Yield them in the order of their ids."""
        return self.select(f"id, consumer, delivered_ms, count FROM pending WHERE number = {group.number} "
                           "ORDER BY id")

    def ids_by_consumer(self, group: Group) -> Iterator[bytes]:
        query = f"id FROM pending WHERE number = {group.number} ORDER BY consumer, id"
        return (id for [id] in self.select(query))

    def counts_by_consumer(self, group: Group) -> dict[bytes, int]:
        return dict(self.select(
            f"consumer, count(*) FROM pending WHERE number = {group.number} GROUP BY consumer"))

    def ids(self) -> Iterator[bytes]:
        """Yield each id that is pending in any group once, in order."""
        return (id for [id] in self.select("DISTINCT id FROM pending ORDER BY id"))

    def select(self, query: str) -> Iterator[Any]:
        return self.database.execute(f"SELECT {query}") if self.count else iter(())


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
