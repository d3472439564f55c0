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

This module has the nodes and ids. encoding.py writes a whole stream, and decoding.py reads one.
"""

from collections import deque
from struct import error as StructError
from struct import pack

from cluster.collections.stream import ID
from resp_kv.rdb.packed import (
    DISPUTED_STRING_BYTES,
    END,
    back_length,
    text_of,
)
from resp_kv.rdb.reader import written_length

STREAMS = PLAIN, WITH_COUNTS, WITH_ACTIVITY, WITH_PRODUCERS, WITH_RELEASED = 15, 19, 21, 26, 27
NEW_BACK_LENGTH_VERSION = 14     # that of Redis 8.8, see packed.py
NO_OWNER = b""
ENTRIES_IN_A_NODE = 100
DELETED, SAME_FIELDS = 1, 2
ID_BYTES = 16
UINT64 = (1 << 64) - 1
SMALL_ITEMS = [bytes([number]) + back_length(1) for number in range(128)]


def written_id(id):
    milliseconds, count = ID.unpack(id)
    return written_length(milliseconds) + written_length(count)


def written_node(entries):
    first_ms, first_count = ID.unpack(entries[0][0])
    items = [len(entries), 0, 0, 0]                    # no common fields
    for id, words in entries:
        milliseconds, count = ID.unpack(id)
        items += [0, milliseconds - first_ms, count - first_count, len(words) // 2, *words, len(words) + 4]
    return written_listpack(items)


def written_listpack(items):
    body = b"".join(map(written_item, items))
    return pack("<IH", len(body) + 7, min(len(items), 0xffff)) + body + bytes([END])


def written_item(item):
    if isinstance(item, bytes):
        size = len(item)
        text = (bytes([0x80 | size]) if size < 64 else pack(">H", 0xe000 | size) if size < 4096
                else b"\xf0" + pack("<I", size)) + item
    elif 0 <= item < 128:
        return SMALL_ITEMS[item]
    else:
        text = b"\xf4" + pack("<Q", item & UINT64)         # differences of ids wrap round, as in Redis
    return text + back_length(len(text))


def has_disputed_size(entries):
    """Whether a field or value of these (id, words) is packed differently by old and new servers."""
    return not DISPUTED_STRING_BYTES.isdisjoint([len(word) for _, words in entries for word in words])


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
