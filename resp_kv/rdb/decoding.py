"""The items of a value in RDB format, decoded only as they are asked for.

RESTORE and the tools share the readers of all types. A stream is read twice: its groups lie behind its
entries, but `import` needs them first.
"""

import contextlib
from collections.abc import Callable, Iterator
from struct import error as StructError
from typing import Any

from cluster.collections.stream import ID, LEAST, UNKNOWN
from resp_kv.rdb.content import Content, Unreadable
from resp_kv.rdb.hashes import EXPIRING_READERS
from resp_kv.rdb.packed import grouped, listpack_entries
from resp_kv.rdb.reader import PART_BYTES_MAX, Reader
from resp_kv.rdb.stream_state import (
    NOBODY,
    Consumer,
    Counters,
    Group,
    PendingEntries,
    StreamState,
)
from resp_kv.rdb.streams import (
    ID_BYTES,
    NO_OWNER,
    PLAIN,
    STREAMS,
    WITH_ACTIVITY,
    WITH_RELEASED,
    entries_in,
    read_id,
)
from resp_kv.rdb.values import READERS
from resp_kv.resp.values import counter

BAD_FORMAT = f"its value is damaged, or has a part that expands to more than {PART_BYTES_MAX >> 20} MB"


def decoded(kind: int, open_reader: Callable[[], Reader]) -> Content:
    """Return the collection of the RDB type `kind`. Each call of `open_reader` gives a new reader that stands
    before it. Raises Unreadable, at once or when the items are read."""
    def items() -> Iterator[Any]:
        with _checked():
            yield from _items(kind, open_reader())

    if kind in STREAMS:
        with _checked():
            return Content("stream", items, stream_state(kind, open_reader(), PendingEntries()))
    if kind not in READERS and kind not in EXPIRING_READERS:
        raise Unreadable(f"its value has the unknown type {kind}")
    return Content(READERS[kind][0] if kind in READERS else "hash", items)


@contextlib.contextmanager
def _checked() -> Iterator[None]:
    try:
        yield
    except StructError:
        raise Unreadable(BAD_FORMAT) from None


def _items(kind: int, reader: Reader) -> Any:
    if kind in STREAMS:
        return stream_entries(reader)
    if kind in EXPIRING_READERS:
        return EXPIRING_READERS[kind](reader)
    name, read = READERS[kind]
    if name == "hash":
        return ((field, value, 0) for field, value in grouped(read(reader), 2))
    return read(reader)


def stream_entries(reader: Reader) -> Iterator[tuple[bytes, list[bytes]]]:
    """Yield (id, words) for the stream that a reader stands before. Raises StructError."""
    last_id, length = LEAST, 0
    for _ in range(reader.count()):
        first = ID.unpack(reader.string())
        for id, words in entries_in(first, listpack_entries(reader.string())):
            if id <= last_id:
                raise StructError
            last_id = id
            length += 1
            yield id, words
    if length != reader.count() or read_id(reader) < last_id:
        raise StructError


def stream_state(kind: int, reader: Reader, pending: PendingEntries) -> StreamState:
    """Return the rest of the stream that a reader stands before, and fill `pending`. Raises StructError."""
    for _ in range(2 * reader.count()):
        reader.skip_string()
    length, last_id, counters = reader.count(), read_id(reader), None
    if kind != PLAIN:
        read_id(reader)
        deleted_id = read_id(reader)
        counters = Counters(counter(max(reader.count(), length)), deleted_id)
    groups = [_group(kind, reader, number, pending) for number in range(reader.count())]
    if len({group.name for group in groups}) < len(groups):
        raise StructError
    return StreamState(last_id, counters, groups, pending)


def _group(kind: int, reader: Reader, number: int, pending: PendingEntries) -> Group:
    name, last_id = reader.string(), read_id(reader)
    entries_read = UNKNOWN if kind == PLAIN else reader.count()
    if entries_read != counter(entries_read):
        entries_read = UNKNOWN
    group = Group(number, name, last_id, entries_read, {})
    if unowned := reader.count():
        pending.add(group, ((reader.octets(ID_BYTES), None, max(reader.number("<q", 8), 0),
                             counter(reader.count())) for _ in range(unowned)))

    def read_held(consumer: bytes) -> int:
        count = reader.count()
        if count and pending.assign(group, consumer, (reader.octets(ID_BYTES) for _ in range(count))) < count:
            raise StructError
        return int(count)

    for _ in range(reader.count()):
        consumer, seen_ms = reader.string(), reader.number("<q", 8)
        active_ms = reader.number("<q", 8) if kind >= WITH_ACTIVITY else seen_ms
        if consumer in group.consumers:
            raise StructError
        group.consumers[consumer] = Consumer(seen_ms, active_ms)
        unowned -= read_held(consumer)
    if kind >= WITH_RELEASED and (released := read_held(NO_OWNER)):
        group.consumers.setdefault(NO_OWNER, NOBODY)
        unowned -= released
    if unowned:
        raise StructError
    return group
