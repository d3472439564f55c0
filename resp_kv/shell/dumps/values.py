"""Stored values as entries of an RDB file. cluster/collections describes the items of each type."""

import sqlite3
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from functools import partial
from struct import Struct

from cluster.collections import stream as streams
from cluster.collections.document import SUBKEY
from cluster.collections.expiring_hash import deadline_item_name, stored_deadline
from cluster.versions.unix_time import UnixClock, unix_deadline, unix_moment
from cluster.versions.value_types import DOCUMENT, HASH, LIST, SET, SORTED_SET, STREAM, UnknownType
from resp_kv.commands.streams.times import unix_time
from resp_kv.rdb.content import Content
from resp_kv.rdb.documents import written_document
from resp_kv.rdb.encoding import OLDEST_VERSION
from resp_kv.rdb.reader import written_length
from resp_kv.rdb.stream_state import Consumer, Counters, Group, PendingEntries, StreamState
from resp_kv.rdb.values import STRING
from resp_kv.rdb.writer import EntryWriter
from resp_kv.shell.dumps.records import StoredItems

Pairs = Callable[[], Iterable[tuple[bytes, bytes]]]

TREE, LOOSE = b"i", b"g"                   # sections of a large collection
ENTRY, PENDING, RECEIPT = b"x", b"p", b"r"         # what the subkeys of a stream begin with
SCORE = Struct("d")


def write_value(writer: EntryWriter, database: int, name: bytes, deadline_ms: int,
                value: bytes | StoredItems, clock: UnixClock) -> None:
    deadline_ms = unix_deadline(clock, deadline_ms)
    if isinstance(value, bytes):
        writer.begin_key(database, name, STRING, OLDEST_VERSION, deadline_ms)
        writer.output.write(written_length(len(value)))
        writer.output.write(value)
    elif value.tag == DOCUMENT.tag:
        if (text := value.packed().get(SUBKEY)) is not None:
            written = written_document(text)
            writer.begin_key(database, name, written[0], OLDEST_VERSION, deadline_ms)
            writer.output.write(written[1:])
    elif value.has_deadlines and value.tag == HASH.tag:
        with closing(FieldDeadlines(value, clock)) as deadlines:
            content = Content(HASH.name, deadlines.fields).without_expired_fields(
                unix_moment(clock, clock.now_ms))
            writer.collection(database, name, content, deadline_ms)
    else:
        writer.collection(database, name, content_of(value, clock), deadline_ms)


def content_of(value: StoredItems, clock: UnixClock) -> Content:
    if value.tag == STREAM.tag:
        return stream_of(value, clock)
    pairs = pairs_of(value)
    if value.tag == LIST.tag:
        return Content(LIST.name, lambda: (element for _, element in pairs()))
    if value.tag == SET.tag:
        return Content(SET.name, lambda: (member for member, _ in pairs()))
    if value.tag == SORTED_SET.tag:
        return Content(SORTED_SET.name,
                       lambda: ((member, *SCORE.unpack(score)) for member, score in pairs()))
    if value.tag == HASH.tag:
        return Content(HASH.name, lambda: ((field, text, 0) for field, text in pairs()))
    raise UnknownType(value.tag[0])


def pairs_of(value: StoredItems) -> Pairs:
    """Return what gives each (subkey, value) of a collection that is no stream; those of a list in order."""
    if value.is_large:
        return partial(value.section, TREE)
    packed = value.packed().items()
    return partial(sorted, packed) if value.tag == LIST.tag else lambda: packed


class FieldDeadlines:
    """Joins the fields of a hash with their deadlines, which are items of their own, anywhere among them.
    Those of a large hash are kept in a temporary database, which moves to disk when it outgrows its cache."""

    def __init__(self, value: StoredItems, clock: UnixClock) -> None:
        self.pairs = pairs_of(value)
        found = ((name, unix_deadline(clock, deadline_ms)) for name, text in self.pairs()
                 if (deadline_ms := stored_deadline(name, text)) is not None)
        self.few = {} if value.is_large else dict(found)
        self.many = sqlite3.connect("") if value.is_large else None
        if self.many is not None:
            self.many.execute("CREATE TABLE deadlines (name BLOB PRIMARY KEY, ms INT) WITHOUT ROWID")
            self.many.executemany("INSERT INTO deadlines VALUES (?, ?)", found)

    def fields(self) -> Iterator[tuple[bytes, bytes, int]]:
        for name, text in self.pairs():
            if stored_deadline(name, text) is None:
                yield name, text, self.deadline_ms(deadline_item_name(name, text))

    def deadline_ms(self, name: bytes) -> int:
        if self.many is None:
            return self.few.get(name, 0)
        row = self.many.execute("SELECT ms FROM deadlines WHERE name = ?", [name]).fetchone()
        return 0 if row is None else int(row[0])

    def close(self) -> None:
        if self.many is not None:
            self.many.close()


def stream_of(value: StoredItems, clock: UnixClock) -> Content:
    entries: Pairs
    loose: Pairs
    if value.is_large:
        entries, loose = partial(value.section, TREE), partial(value.section, LOOSE)
    else:
        packed = sorted(value.packed().items())
        entries = partial(list, [(subkey[1:], text) for subkey, text in packed if subkey[:1] == ENTRY])
        loose = partial(list, [item for item in packed if item[0][:1] != ENTRY])
    return Content(STREAM.name, lambda: ((id, streams.unpacked(text)) for id, text in entries()),
                   state_of(entries, loose, clock))


def state_of(entries: Pairs, loose: Pairs, clock: UnixClock) -> StreamState:
    """A Stream without entries and pending entries works out the rest, as it does for commands."""
    stream, pending = streams.Stream(), PendingEntries()
    stream.take(item for item in loose() if item[0][:1] not in (PENDING, RECEIPT))
    groups: dict[bytes, Group] = {}

    def group_named(name: bytes) -> Group:
        if name not in groups:
            known = stream.group_named(name)
            groups[name] = Group(len(groups), name, known.last_id, known.entries_read, {
                one.name: Consumer(unix_time(clock, one.seen_ms), unix_time(clock, one.active_ms))
                for one in known.consumers.values()})
        return groups[name]

    for name in sorted(stream.groups):
        group_named(name)
    for subkey, text in loose():
        if subkey[:1] == PENDING:
            group = group_named(subkey[1 + streams.LENGTH.size:-streams.ID.size])
            consumer = text[streams.DELIVERED.size:]
            group.consumers.setdefault(consumer, Consumer(0, -1))
            delivered_ms, count = streams.DELIVERED.unpack_from(text)
            pending.add(group, [(subkey[-streams.ID.size:], consumer, unix_time(clock, delivered_ms),
                                 count)])
    last_id = max(stream.last_id, max((id for id, _ in entries()), default=streams.LEAST))
    counters = Counters(stream.entries_added, stream.deleted_id)
    return StreamState(last_id, counters, list(groups.values()), pending)
