"""Streams in RDB format: entries in listpacks of up to 100, then groups with what is not acknowledged.

    stream    nodes, length, last id, [first id, greatest deleted id, entries added], groups, [producers]
    node      id of its first entry, listpack: entries, deleted ones, fields of the first entry, 0, entry ...
    entry     flags, id as difference to the node's, [number of fields], [field] value ..., numbers in it
    group     name, last id, [entries read], pending, consumers, [ids that XNACK has released]
    pending   id, time, deliveries
    consumer  name, seen, [active], ids that it has

Type 15 has none of the parts in brackets. 19 adds the counters, 21 the active time, 26 the producers, and 27
the released ids. The producers are Redis's memory for XADD IDMP, which we do not have: they are skipped.
A released entry is pending without an owner. Here it belongs to the consumer with the empty name, which is
also how Redis's XPENDING shows it.

An entry with flag 2 has the fields of the node's first one, and names none; one with flag 1 was deleted.
Counters are unsigned here and signed in replies, so those that a reply could not hold are lowered on reading.

This module reads nodes and ids for decoding.py, and stream_nodes.pyx writes them for encoding.py.
"""

from collections import deque
from struct import error as StructError

from cluster.collections.stream import ID
from resp_kv.rdb.packed import (
    text_of,
)

STREAMS = PLAIN, WITH_COUNTS, WITH_ACTIVITY, WITH_PRODUCERS, WITH_RELEASED = 15, 19, 21, 26, 27
NEW_BACK_LENGTH_VERSION = 14     # that of Redis 8.8, see packed.py
NO_OWNER = b""
ENTRIES_IN_A_NODE = 100
DELETED, SAME_FIELDS = 1, 2
ID_BYTES = 16
UINT64 = (1 << 64) - 1


def skip_producers(reader):
    """duration, size, (producer, (its id of an entry, the stream's id)*)*, two counters"""
    reader.count(), reader.count()
    for _ in range(reader.count()):
        reader.skip_string()
        for _ in range(reader.count()):
            reader.skip_string(), read_id(reader)
    reader.count(), reader.count()


def read_id(reader):
    return ID.pack(reader.count(), reader.count())


def entries_in(first, items):
    """(id, words) of each entry of a node that is still there."""
    items = iter(items)
    take = items.__next__
    try:
        live, deleted = number(take()), number(take())
        fields = [text_of(take()) for _ in range(number(take()))]
        take()
        for _ in range(live + deleted):
            flags = number(take())
            id = ID.pack(*[(base + number(take())) & UINT64 for base in first])
            if flags & SAME_FIELDS:
                words = [word for field in fields for word in (field, text_of(take()))]
            else:
                words = [text_of(take()) for _ in range(2 * number(take()))]
            take()
            if not flags & DELETED:
                yield id, words
    except StopIteration:
        raise StructError from None
    deque(items, maxlen=0)                 # a listpack checks its count and its end once it is read through


def number(item):
    if isinstance(item, bytes):
        raise StructError
    return item
