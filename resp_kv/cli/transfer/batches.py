"""Reading and writing keys in batches that are bounded by bytes as well as by count.

A batch ends once it has reached BATCH_BYTES, so memory is bounded by that plus the largest value. A server
queues the replies of a whole pipeline, so reads are grouped by MEMORY USAGE, which bounds its memory too.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, TypeVar

from redis import ResponseError
from redis.exceptions import NoPermissionError

from resp_kv.cli.transfer.interrupts import uninterrupted
from resp_kv.cli.transfer.pipeline import Command, Pipeline
from resp_kv.cli.transfer.servers import is_unknown_command
from resp_kv.cli.transfer.totals import Outcome, Result, Totals
from resp_kv.cli.transfer.values import Value

T = TypeVar("T")
Read = Callable[[Pipeline, Sequence[bytes]], Iterator[Value]]

BATCH_KEYS = 200
BATCH_BYTES = 4 << 20
UNKNOWN_BYTES = BATCH_BYTES // 16          # assumed for each key where MEMORY USAGE is denied
MAY_BE_WRITTEN = ("TIMEOUT ", "NOQUORUM ")
UNKNOWN_FORMAT = ("Bad data format", "DUMP payload version or checksum are wrong")


def batched(items: Iterable[T], size_of: Callable[[T], int]) -> Iterator[list[T]]:
    batch, size = [], 0
    for item in items:
        batch.append(item)
        size += size_of(item)
        if len(batch) == BATCH_KEYS or size >= BATCH_BYTES:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


def size_of(value: Value) -> int:
    return len(value.key) + len(value.payload or b"")


def scan(client: Any, match: str | None = None) -> Iterator[bytes]:
    keys: Iterator[bytes] = client.scan_iter(match, BATCH_KEYS)
    return keys


def read_batches(pipeline: Pipeline, keys: Iterable[bytes],
                 reader: Read | None = None) -> Iterator[list[Value]]:
    """Yield the values of any number of keys, as `reader` gives them; by default that is `read`."""
    for some in batched(keys, len):
        usages = pipeline.run({key: [("MEMORY", "USAGE", key)] for key in some})
        sizes = {key: UNKNOWN_BYTES if isinstance(size, ResponseError) else size or 0
                 for key, [size] in usages}
        for group in batched(sizes, sizes.__getitem__):
            yield from batched((reader or read)(pipeline, group), size_of)      # the sizes are only estimates


def read(pipeline: Pipeline, keys: Sequence[bytes]) -> Iterator[Value]:
    """Yield the values of one batch. Raises RedisError, unless DUMP is denied or does not exist."""
    server = pipeline.server
    expiry, since_ms = server.expiry_command()
    for key, replies in pipeline.run({key: [("DUMP", key), (expiry, key)] for key in keys}):
        payload, time_ms = replies
        error = next((reply for reply in replies if isinstance(reply, ResponseError)), None)
        if isinstance(error, NoPermissionError) or is_unknown_command(error):
            yield Value(key, None, error=f"cannot be read from {server.name}: {error}")
        elif error is not None:
            raise error
        elif time_ms in (0, -2):           # it expired after the DUMP: do not copy it without a deadline
            yield Value(key, None)
        else:
            yield Value(key, payload, 0 if time_ms < 0 else since_ms + time_ms)


def write(pipeline: Pipeline, values: Sequence[Value], totals: Totals,
          unreadable: list[bytes] | None = None) -> int:
    """Store one batch, and delete the keys without a payload. Returns how many keys it may have stored.

    Every key is recorded in `totals`, also when this raises. Keys whose format the target cannot read are
    appended to `unreadable` instead, if that is given."""
    by_key = {value.key: value for value in values}
    results = {key: Result(key, Outcome.UNCONFIRMED, "no reply") for key in by_key}
    now_ms = pipeline.server.now_ms()
    with uninterrupted():
        try:
            for key, [reply] in pipeline.run({key: [command_for(value)] for key, value in by_key.items()}):
                results[key] = result_of(by_key[key], reply, now_ms)
                if unreadable is not None and results[key].reason.endswith(UNKNOWN_FORMAT):
                    unreadable.append(results.pop(key).key)
        finally:
            totals.record(pipeline.database, results.values())
    return sum([result.outcome in (Outcome.COPIED, Outcome.UNCONFIRMED) for result in results.values()])


def command_for(value: Value) -> Command:
    if value.payload is None:
        return "DEL", value.key
    return "RESTORE", value.key, value.deadline_ms, value.payload, "REPLACE", "ABSTTL"


def result_of(value: Value, reply: object, now_ms: int) -> Result:
    if isinstance(reply, ResponseError):
        outcome = Outcome.UNCONFIRMED if str(reply).startswith(MAY_BE_WRITTEN) else Outcome.REFUSED
        return Result(value.key, outcome, str(reply))
    is_gone = value.payload is None or 0 < value.deadline_ms <= now_ms
    return Result(value.key, Outcome.EXPIRED if is_gone else Outcome.COPIED)
