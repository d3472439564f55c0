"""Between the Stream of commands and the entries and StreamState of the RDB codec.

DUMP and RESTORE hold the whole stream in memory anyway, and run on the event loop. So their pending entries
never move to disk.
"""

from collections.abc import Callable
from typing import Any

from cluster.collections.stream import LEAST, Stream
from resp_kv.commands.streams.name_limit import check_copies
from resp_kv.commands.streams.times import stored_time, unix_time
from resp_kv.rdb.content import Content, in_memory
from resp_kv.rdb.decoding import stream_entries, stream_state
from resp_kv.rdb.reader import Reader
from resp_kv.rdb.stream_state import Consumer, Counters, Group, PendingEntries, StreamState

WORD_LENGTH_BYTES = 4


def content_of(stream: Stream, clock: Any) -> Content:
    groups, pending = [], PendingEntries(may_spill=False)
    for number, (name, stored) in enumerate(sorted(stream.groups.items())):
        consumers = {one.name: Consumer(unix_time(clock, one.seen_ms), unix_time(clock, one.active_ms))
                     for one in stored.consumers.values()}
        groups.append(Group(number, name, stored.last_id, stored.entries_read, consumers))
        pending.add(groups[-1], [(id, one.consumer.name, unix_time(clock, one.delivered_ms), one.count)
                                 for id, one in stored.pending.slice(0, len(stored.pending))])
    state = StreamState(stream.last_id, Counters(stream.entries_added, stream.deleted_id), groups, pending)
    return in_memory(Stream.name, stream.entries.slice(0, len(stream)), state)


def stream_in(reader: Reader, kind: int, check_entry: Callable[[int], None], clock: Any) -> Stream:
    """Return the stream of the RDB type `kind` that a reader stands before. Raises StructError.

    `check_entry` gets the size of each entry before it is made: a node names its fields once, so a small
    one can stand for gigabytes."""
    stream, start = Stream(), reader.at
    for id, words in stream_entries(reader):
        check_entry(sum(map(len, words)) + WORD_LENGTH_BYTES * len(words))
        stream.add(id, words)
    reader.at = start
    state = stream_state(kind, reader, PendingEntries(may_spill=False))
    stream.set_id(state.last_id, *(state.counters or Counters(len(stream), LEAST)))
    for group in state.groups:
        _add_group(stream, group, state, clock)
    return stream


def _add_group(stream: Stream, group: Group, state: StreamState, clock: Any) -> None:
    counts = state.pending.counts_by_consumer(group)
    for name, count in (group.name, sum(counts.values())), *counts.items():
        check_copies(name, 0, count)
    entries_read = group.entries_read if state.counters else stream.entries_up_to(group.last_id)
    stream.create_group(group.name, group.last_id, entries_read)
    stored = stream.groups[group.name]
    for name, times in group.consumers.items():
        consumer = stream.consumer_named(stored, name)
        consumer.seen_ms, consumer.active_ms = (stored_time(clock, time_ms) for time_ms in times)
        stream.note_consumer(stored, consumer)
    for id, name, delivered_ms, count in state.pending.of(group):
        stream.deliver(stored, id, stored.consumers[name], stored_time(clock, delivered_ms), count)
