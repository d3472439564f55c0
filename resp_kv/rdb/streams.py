"""Streams in DUMP payloads: entries in listpacks of up to 100, then groups with what is not acknowledged.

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
"""

from struct import error as StructError
from struct import pack

from cluster.collections.stream import ID, LEAST, UNKNOWN, Stream
from resp_kv.rdb.packed import (
    DISPUTED_STRING_BYTES,
    END,
    back_length,
    listpack,
    text_of,
)
from resp_kv.rdb.reader import written_length, written_string
from resp_kv.resp.values import counter

STREAMS = PLAIN, WITH_COUNTS, WITH_ACTIVITY, WITH_PRODUCERS, WITH_RELEASED = 15, 19, 21, 26, 27
NEW_BACK_LENGTH_VERSION = 14     # that of Redis 8.8, see packed.py
NO_OWNER = b""
ENTRIES_IN_A_NODE = 100
DELETED, SAME_FIELDS = 1, 2
ID_BYTES = 16
UINT64 = (1 << 64) - 1


def written_stream(stream):
    """As Redis 7.0 has it, which 7.2 reads as well."""
    entries = stream.entries.slice(0, len(stream))
    nodes = [entries[at:at + ENTRIES_IN_A_NODE] for at in range(0, len(entries), ENTRIES_IN_A_NODE)]
    first = entries[0][0] if entries else LEAST
    parts = [bytes([WITH_COUNTS]), written_length(len(nodes))]
    for node in nodes:
        parts += [written_length(ID_BYTES), node[0][0], written_string(written_node(node))]
    parts += [written_length(len(entries)), *map(written_id, (stream.last_id, first, stream.deleted_id)),
              written_length(stream.entries_added), written_length(len(stream.groups))]
    parts += [written_group(group) for _, group in sorted(stream.groups.items())]
    return b"".join(parts)


def written_id(id):
    return b"".join(map(written_length, ID.unpack(id)))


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
        text = bytes([item])
    else:
        text = b"\xf4" + pack("<Q", item & UINT64)         # differences of ids wrap round, as in Redis
    return text + back_length(len(text))


def has_disputed_size(entries):
    """Whether a field or value of these (id, words) is packed differently by old and new servers."""
    return not DISPUTED_STRING_BYTES.isdisjoint([len(word) for _, words in entries for word in words])


def written_group(group):
    parts = [written_string(group.name), written_id(group.last_id),
             written_length(group.entries_read & UINT64), written_length(len(group.pending))]
    for id, pending in group.pending.slice(0, len(group.pending)):
        parts += [id, pack("<q", pending.delivered_ms), written_length(pending.count)]
    parts.append(written_length(len(group.consumers)))
    for _, consumer in sorted(group.consumers.items()):
        held = consumer.pending.slice(0, len(consumer.pending))
        parts += [written_string(consumer.name), pack("<q", consumer.seen_ms), written_length(len(held)),
                  *[id for id, _ in held]]
    return b"".join(parts)


def stream_in(reader, kind, check, check_copies):
    """The Stream that a reader stands before. `check(size)` is asked before an entry is made: a node names
    its fields once, so a small one can stand for gigabytes."""
    stream = Stream()
    for _ in range(reader.count()):
        key = reader.string()
        if len(key) != ID_BYTES:
            raise StructError
        for id, words in entries_in(ID.unpack(key), listpack(reader.string())):
            if id <= stream.last_id:
                raise StructError
            check(sum(map(len, words)) + 4 * len(words))
            stream.add(id, words)
    length, last_id = reader.count(), read_id(reader)
    if length != len(stream) or last_id < stream.last_id:
        raise StructError
    deleted_id, added = LEAST, length
    if kind != PLAIN:
        read_id(reader)
        deleted_id, added = read_id(reader), reader.count()
    stream.set_id(last_id, counter(max(added, length)), deleted_id)
    for _ in range(reader.count()):
        read_group(reader, kind, stream, check_copies)
    if kind >= WITH_PRODUCERS:
        skip_producers(reader)
    return stream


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


def number(item):
    if isinstance(item, bytes):
        raise StructError
    return item


def read_group(reader, kind, stream, check_copies):
    name, last_id = reader.string(), read_id(reader)
    if name in stream.groups:
        raise StructError
    if kind == PLAIN:
        entries_read = stream.entries_up_to(last_id)
    else:
        entries_read = reader.count()
        entries_read = entries_read if entries_read == counter(entries_read) else UNKNOWN
    stream.create_group(name, last_id, entries_read)
    group, pending = stream.groups[name], {}
    for _ in range(reader.count()):
        id = reader.octets(ID_BYTES)
        pending[id] = max(reader.number("<q", 8), 0), counter(reader.count())
    check_copies(name, 0, len(pending))
    for _ in range(reader.count()):
        consumer_name = reader.string()
        if consumer_name in group.consumers:
            raise StructError
        consumer = stream.see_consumer(group, consumer_name, reader.number("<q", 8))
        consumer.active_ms = reader.number("<q", 8) if kind >= WITH_ACTIVITY else consumer.seen_ms
        stream.note_consumer(group, consumer)
        read_held(reader, reader.count(), stream, group, consumer, pending, check_copies)
    if kind >= WITH_RELEASED and (released := reader.count()):
        nobody = group.consumers.get(NO_OWNER) or stream.see_consumer(group, NO_OWNER, 0)
        read_held(reader, released, stream, group, nobody, pending, check_copies)
    if pending:
        raise StructError


def read_held(reader, count, stream, group, consumer, pending, check_copies):
    """Give a consumer the `count` entries whose ids follow, and take them out of `pending`."""
    check_copies(consumer.name, 0, count)
    for _ in range(count):
        id = reader.octets(ID_BYTES)
        if id not in pending:
            raise StructError
        stream.deliver(group, id, consumer, *pending.pop(id))
