"""A key as DUMP gives it, and whether two servers hold the same under it.

The payloads of two servers differ for the same value, because they pack and order it differently. So payloads
are compared by what they contain.
"""

from itertools import count, repeat
from struct import error as StructError
from typing import Any, NamedTuple

from resp_kv.commands.keys.dump import FOOTER_BYTES
from resp_kv.commands.keys.rdb_reader import Reader
from resp_kv.commands.keys.rdb_values import STRING, collection

DEADLINE_MS_MAX = (1 << 63) - 1


class Value(NamedTuple):
    """`payload` is None for a key that is absent, or that could not be read because of `error`.
    `deadline_ms` is Unix time by the clock of the key's server, or 0 for a key that does not expire."""

    key: bytes
    payload: bytes | None
    deadline_ms: int = 0
    error: str = ""

    def shifted(self, ahead_ms: int) -> "Value":
        """Return this value with the same time to live on a server whose clock is so far ahead."""
        if not self.deadline_ms or not ahead_ms:
            return self
        return self._replace(deadline_ms=min(max(self.deadline_ms + ahead_ms, 1), DEADLINE_MS_MAX))


def is_same(one: Value, other: Value, tolerance_ms: int = 0) -> bool:
    """Return whether both exist with the same content, and expire at most `tolerance_ms` apart."""
    if one.payload is None or other.payload is None or bool(one.deadline_ms) != bool(other.deadline_ms):
        return False
    if abs(one.deadline_ms - other.deadline_ms) > tolerance_ms:
        return False
    return one.payload == other.payload or content(one.payload) == content(other.payload)


def content(payload: bytes) -> tuple[str, Any]:
    """Return the type and all that a payload holds, in a form that two servers agree on."""
    kind, reader = payload[0], Reader(payload[1:-FOOTER_BYTES])
    try:
        if kind == STRING:
            return "string", reader.string(lambda size: None)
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
