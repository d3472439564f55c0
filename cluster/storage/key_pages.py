"""Walking over the live keys of a Keyspace, a page at a time: SCAN, KEYS and CLUSTER GETKEYSINSLOT.

A cursor is a (slot, bucket) position, so it outlives restarts and means the same on every node. A bucket is
never split between two pages, so the number of keys on a page is only a hint.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from cluster.placement.keys import place_in, slot_of

PAGE_KEYS = 1000


class FrozenKeys:
    """The keys that a Keyspace had at one moment. They stay the same while a walk pauses."""

    def __init__(self, keyspace: Any, snapshot: Any) -> None:
        self.keyspace, self.snapshot, self.at_ms = keyspace, snapshot, keyspace.shared.clock.now_ms

    @property
    def synchronous(self) -> bool:
        return bool(self.keyspace.synchronous)

    def page(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        return page(self.keyspace, cursor, count, self.at_ms, self.snapshot)


@contextmanager
def frozen(keyspace: Any) -> Iterator[FrozenKeys]:
    with keyspace.shared.store.snapshot() as snapshot:
        yield FrozenKeys(keyspace, snapshot)


def page(keyspace: Any, cursor: int, count: int, at_ms: int, snapshot: Any = None) -> tuple[int, list[bytes]]:
    """Return (next cursor, keys) from one range of slots; behind its last key the next range begins."""
    places, shared = keyspace.places, keyspace.shared
    for first, last in places:
        if 0 <= cursor < (last + 1) << 8:
            start, end = _bucket_start(max(cursor, first << 8)), _bucket_start((last + 1) << 8)
            break
    else:
        return 0, []
    keys, following = keyspace.settled(shared.store.page, start, end, max(1, count), keyspace.database, at_ms,
                                       snapshot)
    if following is not None:
        return int.from_bytes(following[:3], "big"), keys
    return next((first << 8 for first, _ in places if first > last), 0), keys


def slot_keys(keyspace: Any, slot: int, count: int) -> list[bytes]:
    """Return up to `count` live keys of a slot."""
    place, shared = place_in(keyspace.database, slot), keyspace.shared
    keys: list[bytes] = []
    start, end = _bucket_start(place << 8), _bucket_start((place + 1) << 8)
    if not any(first <= place <= last for first, last in keyspace.places):
        return keys
    while start is not None and len(keys) < count:
        names, start = keyspace.settled(shared.store.page, start, end, PAGE_KEYS, keyspace.database,
                                        shared.clock.now_ms)
        keys += names if place == slot else [name for name in names if slot_of(name) == slot]
    return keys[:count]


def _bucket_start(position: int) -> bytes:
    return position.to_bytes(3, "big")
