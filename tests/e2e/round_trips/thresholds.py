"""Values of every type on both sides of each size at which the product stores or moves them differently."""

import json

from cluster.atomic import copying, view
from cluster.collections.expiring_hash import SMALL_FIELDS_MAX
from cluster.paging import directory
from cluster.storage import residents
from cluster.versions.value_types import TYPES
from engine.log.patch import patch_from
from resp_kv.cli.transfer import batches, rdb_file, writing
from resp_kv.documents.text import VALUE_BYTES
from resp_kv.rdb import content, encoding, packed, stream_state, streams
from resp_kv.shell.dumps import reading
from tests.e2e.round_trips.observing import ask

TYPE_NAMES = ("string", *[row.name for row in TYPES])
FAR_MS = 5_000_000_000_000
GROWTH_VALUES = 50_000
COSTLY_ITEMS, COSTLY_BYTES = 500, 256 << 10


def directive(link, name):
    return int(ask(link, "CONFIG", "GET", name)[1])


def patched_bytes_min():
    size = patch_from(0)
    patch_from(size)
    return size


def packed_limits(link):
    """Return (items, bytes) beyond which a collection is large, on a single node and on a cluster."""
    return (max(directive(link, "collection-packed-items"), view.PACKED_ITEMS_MAX),
            max(directive(link, "collection-packed-bytes"), view.PACKED_BYTES_MAX))


def item_limits(link):
    return sorted({
        directive(link, "collection-packed-items"), view.PACKED_ITEMS_MAX, streams.ENTRIES_IN_A_NODE,
        SMALL_FIELDS_MAX, directory.SEGMENT_ITEMS, copying.ITEMS_PER_PORTION, content.PORTION_ITEMS,
        residents.ITEMS_PER_PORTION, stream_state.SMALL_RECORDS})


def byte_limits(link):
    return sorted({
        patched_bytes_min(), directive(link, "collection-packed-bytes"), directive(link, "block-bytes"),
        view.PACKED_BYTES_MAX, writing.UNCOUNTED_BYTES_MAX, directory.SEGMENT_BYTES, encoding.NODE_BYTES,
        reading.PIECE_BYTES, content.PORTION_BYTES, batches.WHOLE_BYTES_MAX, rdb_file.PAYLOAD_BYTES_MAX})


def values(link, random, is_brief):
    """Yield (key, the commands that build it). A run that `is_brief` meets a costly limit with one type."""
    for type, count, size in dict.fromkeys(shapes(link, random, is_brief)):
        key = b"%b of %d x %d bytes" % (type.encode(), count, size)
        yield key, BUILDERS[type](key, elements(random, count, size), random)
    if not is_brief:                       # tests/e2e/test_grown_values.py has these under lower limits
        yield from grown_documents(link)
        key = b"longest string"
        yield key, [("SETRANGE", key, directive(link, "max-pair-bytes") - len(key) - 1, "!")]


def shapes(link, random, is_brief):
    """Yield (type, items, bytes of each). Most limits count some bytes or records of ours as well, so the
    lower side keeps a distance."""
    def chosen(types, is_costly):
        return [random.choice(types)] if is_brief and is_costly else types

    yield "stream", 1, min(packed.DISPUTED_STRING_BYTES)
    for limit in byte_limits(link):
        for type in chosen(TYPE_NAMES, limit >= COSTLY_BYTES):
            count = random.choice([2, 4])
            yield type, count, limit * 3 // 4 // count
            yield type, count, limit // count + 1
    for limit in item_limits(link):
        for type in chosen([row.name for row in TYPES if not row.stays_packed], limit >= COSTLY_ITEMS):
            yield type, limit - 8, 6
            yield type, limit + 1, 6


def elements(random, count, size):
    """Return distinct strings. Either all of them can be compressed, or none."""
    fill = random.choice([random.randbytes, lambda size: random.randbytes(1) * size])
    return [(b"%d:" % number + fill(size))[:size] for number in range(count)]


def grown_documents(link):
    """The larger one has more values than one command may parse under this `maxmemory`."""
    steps = directive(link, "max-expanded-bytes") // VALUE_BYTES // GROWTH_VALUES + 1
    for key, count in (b"document that has grown", 2), (b"document that has outgrown a command", steps):
        growth = "JSON.ARRAPPEND", key, "$", [7] * GROWTH_VALUES
        yield key, [("JSON.SET", key, "$", "[]"), *[growth] * count]


def build_hash(key, items, random):
    expiring = random.sample(range(len(items)), min(len(items), random.choice([0, 2])))
    return [("HSET", key, *[word for pair in enumerate(items) for word in pair]),
            *[("HPEXPIREAT", key, FAR_MS + field, "FIELDS", 1, field) for field in expiring]]


def build_sorted_set(key, items, random):
    scores = [random.choice([random.random(), random.randrange(9), "-inf", 1e300]) for _ in items]
    return [("ZADD", key, *[word for pair in zip(scores, items, strict=True) for word in pair])]


def build_stream(key, items, random):
    """All entries are pending, and so is one that was deleted. One consumer has never read."""
    items = items.copy()
    items.insert(deleted := random.randrange(len(items) + 1), b"deleted")
    return [*[("XADD", key, f"{number}-1", "f", item) for number, item in enumerate(items)],
            ("XGROUP", "CREATE", key, "group", 0),
            ("XGROUP", "CREATECONSUMER", key, "group", "idle"),
            ("XREADGROUP", "GROUP", "group", "one", "COUNT", 1, "STREAMS", key, ">"),
            ("XREADGROUP", "GROUP", "group", "other", "STREAMS", key, ">"),
            ("XDEL", key, f"{deleted}-1")]


def build_document(key, items, random):
    texts = [item.hex()[:len(item)] for item in items]
    return [("JSON.SET", key, "$", json.dumps({"texts": texts, "é\n": [random.random(), 8192.0, 2**63]}))]


BUILDERS = {
    "string": lambda key, items, random: [("SET", key, b"".join(items))],
    "list": lambda key, items, random: [("RPUSH", key, *items)],
    "set": lambda key, items, random: [("SADD", key, *items)],
    "hash": build_hash,
    "zset": build_sorted_set,
    "stream": build_stream,
    "ReJSON-RL": build_document,
}
