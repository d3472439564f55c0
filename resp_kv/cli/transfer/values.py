"""A key as DUMP gives it, and whether two servers hold the same under it.

The payloads of two servers differ for the same value, because they pack and order it differently. So payloads
are compared by what they contain.
"""

from contextlib import suppress
from itertools import count, repeat
from struct import error as StructError
from typing import Any, NamedTuple

from resp_kv.commands.keys.rdb_hashes import EXPIRING_READERS, Field, payload_of_fields
from resp_kv.commands.keys.rdb_unsupported import skip_unsupported
from resp_kv.commands.keys.rdb_values import STRING, collection
from resp_kv.commands.keys.rdb_versions import value_in

DEADLINE_MS_MAX = (1 << 63) - 1


class Value(NamedTuple):
    """`payload` is None for a key that is absent, or that could not be read because of `error`, or whose
    type resp-kv does not have: `unsupported` names that type.
    `deadline_ms` is Unix time by the clock of the key's server, or 0 for a key that does not expire."""

    key: bytes
    payload: bytes | None
    deadline_ms: int = 0
    error: str = ""
    unsupported: str = ""

    def shifted(self, ahead_ms: int) -> "Value":
        """Return this value with the same time to live on a server whose clock is so far ahead."""
        if not ahead_ms:
            return self

        def later(deadline_ms: int) -> int:
            return deadline_ms and min(max(deadline_ms + ahead_ms, 1), DEADLINE_MS_MAX)

        fields = [(name, text, later(deadline_ms)) for name, text, deadline_ms in self.expiring_fields()]
        return self._replace(deadline_ms=later(self.deadline_ms),
                             payload=payload_of_fields(fields) if fields else self.payload)

    def without_expired_fields(self, now_ms: int) -> "Value":
        """Return this value as clients see it. A dump still has the fields that its server has not swept."""
        fields = self.expiring_fields()
        live = [field for field in fields if not 0 < field[2] <= now_ms]
        if len(live) == len(fields):
            return self
        return self._replace(payload=payload_of_fields(live) if live else None)

    def expiring_fields(self) -> list[Field]:
        """Return all fields of a hash in which some may expire. For any other value there are none."""
        with suppress(StructError):
            kind, reader = value_in(self.payload or b"")
            if kind in EXPIRING_READERS:
                return EXPIRING_READERS[kind](reader)
        return []

    def checked_for_type(self) -> "Value":
        """Return this value, or one that names its type if resp-kv does not have that."""
        with suppress(StructError):
            kind, reader = value_in(self.payload or b"")
            if name := skip_unsupported(reader, kind):
                return self._replace(payload=None, unsupported=name)
        return self


def is_same(one: Value, other: Value, tolerance_ms: int = 0) -> bool:
    """Return whether both exist with the same content, and expire at most `tolerance_ms` apart."""
    if one.payload is None or other.payload is None:
        return False
    if not is_near(one.deadline_ms, other.deadline_ms, tolerance_ms):
        return False
    if one.payload == other.payload:
        return True
    (name, items), (other_name, other_items) = content(one.payload), content(other.payload)
    if name == other_name == "expiring hash" and len(items) == len(other_items):
        return all(ours[:2] == theirs[:2] and is_near(ours[2], theirs[2], tolerance_ms)
                   for ours, theirs in zip(items, other_items, strict=True))
    return (name, items) == (other_name, other_items)


def is_near(one_ms: int, other_ms: int, tolerance_ms: int) -> bool:
    return bool(one_ms) == bool(other_ms) and abs(one_ms - other_ms) <= tolerance_ms


def content(payload: bytes) -> tuple[str, Any]:
    """Return the type and all that a payload holds, in a form that two servers agree on."""
    try:
        kind, reader = value_in(payload)
        if kind == STRING:
            return "string", reader.string(lambda size: None)
        if kind in EXPIRING_READERS:
            fields = sorted(EXPIRING_READERS[kind](reader))
            expires = any(deadline_ms for _, _, deadline_ms in fields)
            return ("expiring hash", fields) if expires else ("hash", [field[:2] for field in fields])
        value = collection(kind, reader, zip(count(1), repeat(0)).__next__)
    except StructError:
        return "unknown", payload
    if value.name == "list":
        return value.name, value.slice(0, len(value))
    if value.name == "stream":
        groups = {name: content_of_group(group) for name, group in value.groups.items()}
        return value.name, (value.entries.slice(0, len(value)), value.last_id, value.deleted_id,
                            value.entries_added, groups)
    return value.name, sorted(value.members() if value.name == "set" else value.items())


def content_of_group(group: Any) -> tuple[Any, ...]:
    """A consumer's active time is left out. Our DUMP does not write it, and the seen time changes with it."""
    pending = [(id, entry.consumer.name, entry.delivered_ms, entry.count)
               for id, entry in group.pending.slice(0, len(group.pending))]
    consumers = {name: consumer.seen_ms for name, consumer in group.consumers.items()}
    return group.last_id, group.entries_read, pending, consumers
