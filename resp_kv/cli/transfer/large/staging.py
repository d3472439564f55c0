"""Writing a collection in portions, so that it appears whole or not at all (staging_key.py)."""

from collections import defaultdict
from collections.abc import Callable
from itertools import chain
from typing import Any

from resp_kv.cli.transfer.interrupts import uninterrupted
from resp_kv.cli.transfer.large.staging_key import Lost, Refused, StagingKey
from resp_kv.cli.transfer.large.staging_streams import write_stream
from resp_kv.cli.transfer.pipeline import Command, Pipeline
from resp_kv.cli.transfer.totals import Outcome, Result, Totals
from resp_kv.commands.hashes.field_options import DEADLINE_MS_MAX
from resp_kv.rdb.content import Content
from resp_kv.rdb.hashes import Field

ATTEMPTS = 3


class ItemTooLarge(Exception):
    """An item exceeds max-pair-bytes together with the staging key's name, which is longer than the key's."""


def write_large(pipeline: Pipeline, key: bytes, content: Content, deadline_ms: int, totals: Totals) -> bool:
    """Store one key and record its outcome. Returns whether it was stored.

    Raises what the content raises, and RedisError. The key is recorded then only if it may be written.
    Raises ItemTooLarge after recording it as refused."""
    def record(outcome: Outcome, reason: str = "") -> None:
        totals.record(pipeline.database, [Result(key, outcome, reason)])

    for _ in range(ATTEMPTS):
        staging = StagingKey(pipeline, key, content.type)
        try:
            return _attempt(staging, content, deadline_ms, record)
        except Refused as error:
            record(Outcome.REFUSED, str(error))
            if "max-pair-bytes" in str(error) and len(staging.name) > len(key):
                raise ItemTooLarge from None
            return False
        except Lost:
            continue
    record(Outcome.REFUSED, "its staging key was deleted or changed again and again")
    return False


def _attempt(staging: StagingKey, content: Content, deadline_ms: int, record: Callable[..., None]) -> bool:
    now_ms, is_renamed = staging.pipeline.server.now_ms, False
    try:
        if content.stream is not None:
            write_stream(staging, content, content.stream)
        else:
            for portion in content.without_expired_fields(now_ms()).portions():
                staging.write(COMMANDS[content.type](staging.name, portion), len(portion))
        if not staging.writes or 0 < deadline_ms <= now_ms():
            record(Outcome.EXPIRED)
            return False
        with uninterrupted():
            record(Outcome.UNCONFIRMED, "no reply")
            staging.rename(deadline_ms)
            is_renamed = True
            record(Outcome.COPIED)
            staging.remove_marker()
        return True
    finally:
        if not is_renamed:
            staging.discard()


def _hash_commands(name: bytes, fields: list[Field]) -> list[Command]:
    expiring = defaultdict(list)
    for field, _, deadline_ms in fields:
        if deadline_ms:
            expiring[min(deadline_ms, DEADLINE_MS_MAX)].append(field)
    commands: list[Command] = [("HSET", name, *chain.from_iterable(field[:2] for field in fields))]
    for deadline_ms, names in expiring.items():
        commands.append(("HPEXPIREAT", name, deadline_ms, "FIELDS", len(names), *names))
    return commands


def _sorted_set_commands(name: bytes, pairs: list[tuple[bytes, float]]) -> list[Command]:
    words = [word for member, score in pairs for word in (b"%r" % score, member)]
    return [("ZADD", name, *words)]


COMMANDS: dict[str, Callable[[bytes, list[Any]], list[Command]]] = {
    "list": lambda name, values: [("RPUSH", name, *values)],
    "set": lambda name, members: [("SADD", name, *members)],
    "zset": _sorted_set_commands,
    "hash": _hash_commands,
}
