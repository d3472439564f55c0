"""Reading any number of keys in batches that are bounded by bytes as well as by count.

A server queues the replies of a whole pipeline, so reads are grouped by MEMORY USAGE, which bounds its memory
and ours. A collection of more than WHOLE_BYTES_MAX is a batch of its own, and its items are read only while
they are used (large/scanning.py).
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from redis import ResponseError

from resp_kv.cli.transfer.large.scanning import LENGTHS, read_large
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.values import Value
from resp_kv.rdb.content import Changed, batched

Read = Callable[[Pipeline, Sequence[bytes]], list[Value]]

BATCH_KEYS = 200
BATCH_BYTES = 4 << 20
WHOLE_BYTES_MAX = 1 << 20
SAMPLES = 1000                             # Redis's default of five items misses a few long ones
# Assumed where MEMORY USAGE is denied.
STRING_BYTES, ITEM_BYTES = BATCH_BYTES // 16, 4 << 10
ATTEMPTS = 5


def scan(client: Any, match: str | None = None) -> Iterator[bytes]:
    keys: Iterator[bytes] = client.scan_iter(match, BATCH_KEYS)
    return keys


def for_each_batch(pipeline: Pipeline, keys: Iterable[bytes], read: Read,
                   handle: Callable[[list[Value]], None]) -> None:
    """Pass all values to `handle`. If it raises Changed, the large key is looked up and passed again."""
    for batch in read_batches(pipeline, keys, read):
        key = batch[0].key
        for _ in range(ATTEMPTS):
            try:
                handle(batch)
                break
            except Changed:
                [batch] = read_batches(pipeline, [key], read)
        else:
            handle([Value(key, None, error=f"changes too fast to be read from {pipeline.server.name}")])


def read_batches(pipeline: Pipeline, keys: Iterable[bytes], read: Read) -> Iterator[list[Value]]:
    """Yield the values of any number of keys. `read` gives those that one command may read."""
    for some in batched(keys, len, BATCH_KEYS, BATCH_BYTES):
        sizes = sizes_of(pipeline, some)
        if absent := [Value(key, None) for key in dict.fromkeys(some) if key not in sizes]:
            yield absent
        for key in [key for key, size in sizes.items() if size > WHOLE_BYTES_MAX]:
            if (value := read_large(pipeline, key, sizes[key])) is not None:
                del sizes[key]
                yield [value]
        for group in batched(sizes, sizes.__getitem__, BATCH_KEYS, BATCH_BYTES):
            yield from batched(read(pipeline, group), Value.size, BATCH_KEYS, BATCH_BYTES)


def sizes_of(pipeline: Pipeline, keys: Sequence[bytes]) -> dict[bytes, int]:
    """Return about how many bytes each key has, leaving out those that are known to be absent."""
    usages = dict(pipeline.run({key: [("MEMORY", "USAGE", key, "SAMPLES", SAMPLES)] for key in keys}))
    sizes = {key: size for key, [size] in usages.items() if size is not None}
    unknown = [key for key, size in sizes.items() if isinstance(size, ResponseError)]
    types = {key: name.decode(errors="replace")
             for key, [name] in pipeline.run({key: [("TYPE", key)] for key in unknown})
             if isinstance(name, bytes)}
    lengths = pipeline.run({key: [(LENGTHS[name], key)] for key, name in types.items() if name in LENGTHS})
    return sizes | dict.fromkeys(unknown, STRING_BYTES) | {
        key: length * ITEM_BYTES for key, [length] in lengths if isinstance(length, int)}
