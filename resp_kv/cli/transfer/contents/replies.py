"""The items of a collection in the replies of plain commands, such as HSCAN or XINFO. RESP2 is assumed."""

from typing import Any

from cluster.collections.stream import ID, UNKNOWN
from resp_kv.cli.connecting.links import fields
from resp_kv.rdb.hashes import Field
from resp_kv.rdb.stream_state import (
    NOBODY,
    Consumer,
    Counters,
    Group,
    Pending,
    PendingEntries,
    StreamState,
)

FIELD_IS_GONE = -2


def hash_fields(words: list[bytes], deadlines: list[int] | None) -> list[Field]:
    """`deadlines` is the reply of HPEXPIRETIME for these fields, if the server has that command."""
    return [(name, value, max(deadline_ms, 0)) for name, value, deadline_ms
            in zip(words[::2], words[1::2], deadlines or [0] * (len(words) // 2), strict=True)
            if deadline_ms != FIELD_IS_GONE]


def scored_members(words: list[bytes]) -> list[tuple[bytes, float]]:
    return list(zip(words[::2], map(float, words[1::2]), strict=True))


def stream_entries(reply: list[Any]) -> list[tuple[bytes, list[bytes]]]:
    return [(packed_id(id), words) for id, words in reply]


def stream_state(info: dict[bytes, Any]) -> StreamState:
    """Return what XINFO STREAM FULL has said, with those pending entries that it has listed."""
    counters = None
    if b"entries-added" in info:
        counters = Counters(info[b"entries-added"], packed_id(info[b"max-deleted-entry-id"]))
    state = StreamState(packed_id(info[b"last-generated-id"]), counters, [], PendingEntries())
    for number, facts in enumerate(map(fields, info[b"groups"])):
        consumers = {each[b"name"]: Consumer(each[b"seen-time"], each.get(b"active-time", each[b"seen-time"]))
                     for each in map(fields, facts[b"consumers"])}
        entries_read = facts.get(b"entries-read")
        group = Group(number, facts[b"name"], packed_id(facts[b"last-delivered-id"]),
                      UNKNOWN if entries_read is None else entries_read, consumers)
        state.groups.append(group)
        add_pending(state, group, [(packed_id(id), consumer, delivered_ms, count)
                                   for id, consumer, delivered_ms, count, *_ in facts[b"pending"]])
    return state


def add_pending(state: StreamState, group: Group, entries: list[Pending]) -> None:
    """An owner may be missing from the consumers: it is the empty name of XNACK, or it is newer."""
    for _, consumer, _, _ in entries:
        group.consumers.setdefault(consumer, NOBODY)
    if entries:
        state.pending.add(group, entries)


def packed_id(text: bytes) -> bytes:
    milliseconds, _, count = text.partition(b"-")
    id: bytes = ID.pack(int(milliseconds), int(count))
    return id


def shown_id(id: bytes) -> bytes:
    text: bytes = b"%d-%d" % ID.unpack(id)
    return text
