"""The encoder of DUMP, MIGRATE, SYNC, `export` and `import`. It writes the oldest form that holds a value.

The format states the number of items before the items. So they are read twice, and must be the same both
times. values.py, hashes.py and streams.py describe the format.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import chain, islice
from struct import pack
from typing import Any, NamedTuple

from cluster.collections.stream import LEAST
from resp_kv.rdb import streams
from resp_kv.rdb.content import ITEM_BYTES, Content, batched
from resp_kv.rdb.hashes import EXPIRING, EXPIRING_VERSION
from resp_kv.rdb.reader import written_length, written_string
from resp_kv.rdb.stream_nodes import has_disputed_size, written_id, written_node
from resp_kv.rdb.stream_state import Group, PendingEntries, StreamState
from resp_kv.rdb.values import HASH, LIST, SET, SORTED_SET, STRING
from resp_kv.rdb.versions import sealed

OLDEST_VERSION, COUNTERS_VERSION, ACTIVITY_VERSION = 9, 10, 11         # Redis 5, 7.0 and 7.2
NODE_BYTES = 64 << 10
STRING_TYPE = bytes([STRING])

# The RDB type, the version that has it, what precedes the number of items, and the writer of an item.
Form = tuple[int, int, bytes, Callable[[Any], bytes]]

FORMS: dict[str, Form] = {
    "list": (LIST, OLDEST_VERSION, b"", written_string),
    "set": (SET, OLDEST_VERSION, b"", written_string),
    "zset": (SORTED_SET, OLDEST_VERSION, b"", lambda item: written_string(item[0]) + pack("<d", item[1])),
    "hash": (HASH, OLDEST_VERSION, b"", lambda item: written_string(item[0]) + written_string(item[1])),
}


class Encoded(NamedTuple):
    """A value of the RDB type `kind`, which servers read from `version` on."""

    kind: int
    version: int
    pieces: Iterator[bytes]

    def payload(self) -> bytes:
        return sealed(b"".join([bytes([self.kind]), *self.pieces]), self.version)


def encoded(content: Content, version: int) -> Encoded | None:
    """Encode for a reader of `version`, or return None for an empty collection, which no server stores.

    A stream loses the counters and times that this version lacks. Items are never dropped, so the result may
    need a later version."""
    if content.stream is not None:
        return _stream(content, content.stream, version)
    count, earliest = 0, []
    for portion in content.portions():
        count += len(portion)
        if content.type == "hash" and (deadlines := [field[2] for field in portion if field[2]]):
            earliest.append(min(deadlines))
    if not count:
        return None
    kind, version, head, write = _expiring_hash(min(earliest)) if earliest else FORMS[content.type]
    pieces = (b"".join(map(write, portion)) for portion in content.portions())
    return Encoded(kind, version, chain([head + written_length(count)], pieces))


def payload_of_items(type: str, items: Sequence[Any], version: int) -> bytes:
    """Return the payload of a list, set, sorted set or hash that is in memory, and so needs no portions.
    It is labelled with `version`, or with the later one that its items need."""
    deadlines = [field[2] for field in items if field[2]] if type == "hash" else None
    kind, needed, head, write = _expiring_hash(min(deadlines)) if deadlines else FORMS[type]
    body = b"%c%b%b%b" % (kind, head, written_length(len(items)), b"".join(map(write, items)))
    return sealed(body, version if version > needed else needed)


def payload_of_string(text: bytes, version: int) -> bytes:
    return sealed(STRING_TYPE + written_string(text), version)


def _expiring_hash(earliest_ms: int) -> Form:
    def write(field: tuple[bytes, bytes, int]) -> bytes:
        name, value, deadline_ms = field
        offset_ms = deadline_ms and deadline_ms - earliest_ms + 1
        return b"".join([written_length(offset_ms), written_string(name), written_string(value)])

    return EXPIRING, EXPIRING_VERSION, pack("<q", earliest_ms), write


def _stream(content: Content, state: StreamState, version: int) -> Encoded:
    counters = state.counters if version >= COUNTERS_VERSION else None
    if counters is None:
        kind, version = streams.PLAIN, OLDEST_VERSION
    elif version < ACTIVITY_VERSION:
        kind = streams.WITH_COUNTS
    else:
        kind, version = streams.WITH_ACTIVITY, ACTIVITY_VERSION
    node_count, length, first_id = 0, 0, LEAST
    first_nodes = []                       # a stream of one node is read only once
    for node in _nodes(content):
        if not length:
            first_id, first_nodes = node[0][0], [node]
        node_count += 1
        length += len(node)
        if has_disputed_size(node):
            version = streams.NEW_BACK_LENGTH_VERSION

    def pieces() -> Iterator[bytes]:
        yield written_length(node_count)
        for node in _nodes(content) if node_count > 1 else first_nodes:
            yield written_length(streams.ID_BYTES) + node[0][0]
            yield written_string(written_node(node))
        yield written_length(length) + written_id(state.last_id)
        if counters is not None:
            yield written_id(first_id) + written_id(counters.deleted_id)
            yield written_length(max(counters.entries_added, length))
        yield written_length(len(state.groups))
        for group in state.groups:
            yield from _group(kind, group, state.pending)

    return Encoded(kind, version, pieces())


def _nodes(content: Content) -> Iterator[list[Any]]:
    return batched(content.items(), ITEM_BYTES["stream"], streams.ENTRIES_IN_A_NODE, NODE_BYTES)


def _group(kind: int, group: Group, pending: PendingEntries) -> Iterator[bytes]:
    yield written_string(group.name) + written_id(group.last_id)
    if kind != streams.PLAIN:
        yield written_length(group.entries_read & streams.UINT64)
    counts = pending.counts_by_consumer(group)
    yield written_length(sum(counts.values()))
    for id, _, delivered_ms, count in pending.of(group):
        yield id + pack("<q", delivered_ms) + written_length(count)
    yield written_length(len(group.consumers))
    ids = pending.ids_by_consumer(group)
    for name, consumer in sorted(group.consumers.items()):
        yield written_string(name) + pack("<q", consumer.seen_ms)
        if kind == streams.WITH_ACTIVITY:
            yield pack("<q", consumer.active_ms)
        yield written_length(counts.get(name, 0))
        yield from islice(ids, counts.get(name, 0))
