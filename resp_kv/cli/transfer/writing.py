"""Storing values in a server, each whole or not at all.

A value that one short command can carry goes into a pipelined batch of RESTOREs. Any other is built under
another name (large/staging.py): one that has many items, and one whose RDB format the target does not read.
If an item fits only under the key's own, shorter name, one long RESTORE is the last resort.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

from redis import ResponseError

from resp_kv.cli.transfer.batches import BATCH_BYTES, BATCH_KEYS
from resp_kv.cli.transfer.interrupts import uninterrupted
from resp_kv.cli.transfer.large.retries import MAY_BE_WRITTEN
from resp_kv.cli.transfer.large.staging import ItemTooLarge, write_large
from resp_kv.cli.transfer.pipeline import Command, Pipeline
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.totals import Outcome, Result, Totals
from resp_kv.cli.transfer.values import Value
from resp_kv.rdb.content import ITEM_BYTES, Content, Unreadable, batched, in_memory
from resp_kv.rdb.encoding import OLDEST_VERSION, encoded
from resp_kv.rdb.versions import FOOTER_BYTES, sealed

# A server's work on a collection goes by its items, and a packed item may take only two bytes.
UNCOUNTED_BYTES_MAX = 32 << 10             # of a payload that is passed on without counting its items
UNCOUNTED_WEIGHT = 32                      # of each of its bytes in a batch
ITEM_WEIGHT = 256
UNSTAGED_WEIGHT_MAX = 64 << 20


class Restore(NamedTuple):
    """A value with a payload that the target reads, or an absent one, and its share of a batch."""

    value: Value
    weight: int


def write(pipeline: Pipeline, values: Iterable[Value], totals: Totals) -> int:
    """Store the values, and delete the absent keys. Returns how many keys it may have stored.

    Each key that may have been written is recorded in `totals`, also when this raises. Changed is raised
    if the source of a large value raises it."""
    stored = 0

    def restores() -> Iterator[Restore]:
        nonlocal stored
        for value in values:
            try:
                prepared = prepare(value, pipeline.server)
                if isinstance(prepared, Restore):
                    yield prepared
                elif isinstance(prepared, Content):
                    stored += write_content(pipeline, value, prepared, totals)
                else:
                    totals.record(pipeline.database, [Result(value.key, Outcome.EXPIRED)])
            except Unreadable as error:
                totals.record(pipeline.database, [Result(value.key, Outcome.REFUSED, str(error))])

    for batch in batched(restores(), lambda restore: restore.weight, BATCH_KEYS, BATCH_BYTES):
        stored += write_batch(pipeline, [restore.value for restore in batch], totals)
    return stored


def prepare(value: Value, target: Server) -> Restore | Content | None:
    """Return what RESTORE can take, or the content to stage, or None if all its fields have expired.

    Packed collections are passed on only to resp-kv. Other servers may lack their encoding, or disagree with
    their writer about its details (rdb/packed.py)."""
    if value.payload is not None:
        if value.is_string and not target.is_resp_kv:
            value = value._replace(payload=sealed(value.payload[:-FOOTER_BYTES], OLDEST_VERSION))
        if value.is_string:
            return Restore(value, value.size())
        if target.is_resp_kv and not value.is_document and value.size() <= UNCOUNTED_BYTES_MAX:
            return Restore(value, value.size() * UNCOUNTED_WEIGHT)
        value = value.decoded()
    if value.unsupported:
        raise Unreadable(f"resp-kv does not have the type {value.unsupported}")
    if value.error:
        raise Unreadable(value.error)
    if value.content is None:
        return Restore(value, value.size())
    return prepare_content(value, value.content.without_expired_fields(target.now_ms()), target)


def prepare_content(value: Value, content: Content, target: Server) -> Restore | Content | None:
    portions, state = list(islice(content.portions(), 2)), content.stream
    if len(portions) > 1 or (state is not None and not state.is_small()):
        return content
    items = portions[0] if portions else []
    content = in_memory(content.type, items, state)
    form = encoded(content, target.rdb_version)
    if form is None:
        return None
    if form.version > target.rdb_version:
        return content
    whole = Value(value.key, form.payload(), value.deadline_ms)
    return Restore(whole, whole.size() + ITEM_WEIGHT * (len(items) + (state.pending.count if state else 0)))


def write_content(pipeline: Pipeline, value: Value, content: Content, totals: Totals) -> int:
    with suppress(ItemTooLarge):
        return write_large(pipeline, value.key, content, value.deadline_ms, totals)
    if (payload := whole_payload(content, pipeline.server)) is None:
        return 0
    return write_batch(pipeline, [Value(value.key, payload, value.deadline_ms)], totals)


def whole_payload(content: Content, target: Server) -> bytes | None:
    """Return None if it is empty, or too much for one command."""
    room, items = UNSTAGED_WEIGHT_MAX, []
    with suppress(ResponseError):
        for name in "client-query-buffer-limit", "proto-max-bulk-len":
            room = min(room, int(target.client.execute_command("CONFIG", "GET", name)[1]))
    room -= ITEM_WEIGHT * content.stream.pending.count if content.stream else 0
    for item in content.items():
        room -= ITEM_WEIGHT + ITEM_BYTES[content.type](item)
        if room < 0:
            return None
        items.append(item)
    form = encoded(in_memory(content.type, items, content.stream), target.rdb_version)
    return None if form is None else form.payload()


def write_batch(pipeline: Pipeline, values: Sequence[Value], totals: Totals) -> int:
    by_key = {value.key: value for value in values}
    results = {key: Result(key, Outcome.UNCONFIRMED, "no reply") for key in by_key}
    now_ms = pipeline.server.now_ms()
    with uninterrupted():
        try:
            for key, [reply] in pipeline.run({key: [command_for(value)] for key, value in by_key.items()}):
                results[key] = result_of(by_key[key], reply, now_ms)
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
