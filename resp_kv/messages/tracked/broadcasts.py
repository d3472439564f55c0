"""The prefixes of the clients in BCAST mode, and the keys that have changed under them in this batch.

As in Redis, a write is noted once for each of its prefixes, and all clients of a prefix share one message.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from resp_kv.messages.prefixes import Prefixes
from resp_kv.shrinking import shrink


@dataclass(slots=True)
class Changes:
    writers: dict[bytes, Any] = field(default_factory=dict)        # key -> its only writer here, or None
    for_weak_readers: dict[bytes, None] = field(default_factory=dict)


class SharedKeys(tuple[bytes, ...]):
    """The keys of a message to many clients, which are encoded once."""

    @cached_property
    def encoded(self) -> bytes:
        return names(list(self))


class Broadcasts:
    def __init__(self) -> None:
        self.prefixes = Prefixes()
        self.listeners: dict[bytes, dict[Any, Any]] = {}       # prefix -> client -> its Tracker
        self.changes: dict[bytes, Changes] = {}                # by prefix

    def add(self, client: Any, tracker: Any) -> None:
        for prefix in tracker.prefixes:
            self.prefixes.add(prefix)
            self.listeners.setdefault(prefix, {})[client] = tracker

    def remove(self, client: Any, tracker: Any) -> None:
        for prefix in tracker.prefixes:
            del self.listeners[prefix][client]
            shrink(self.listeners[prefix])
            if not self.listeners[prefix]:
                del self.listeners[prefix]
                self.prefixes.remove(prefix)
                self.changes.pop(prefix, None)
        shrink(self.listeners)

    def note(self, key: bytes, by: Any, weak_readers_only: bool) -> None:
        for prefix in self.prefixes.of(key):
            changes = self.changes.get(prefix)
            if changes is None:
                changes = self.changes[prefix] = Changes()
                for client in self.listeners[prefix]:
                    client.tell(b"")               # it hears more at the end of the batch
            if weak_readers_only:
                changes.for_weak_readers[key] = None
            elif changes.writers.setdefault(key, by) is not by:
                changes.writers[key] = None

    def take(self) -> Iterator[tuple[Any, Any, SharedKeys]]:
        """Yield the client, the Tracker and the keys of each message."""
        by_prefix, self.changes = self.changes, {}
        for prefix, changes in by_prefix.items():
            writers = set(changes.writers.values())
            usual = SharedKeys(changes.writers)
            with_weak = SharedKeys(changes.for_weak_readers | changes.writers)
            for client, tracker in self.listeners[prefix].items():
                keys = with_weak if tracker.reads_weakly else usual
                if tracker.no_loop and client in writers:
                    keys = SharedKeys([key for key in keys if changes.writers.get(key) is not client
                                       or (tracker.reads_weakly and key in changes.for_weak_readers)])
                if keys:
                    yield client, tracker, keys


def names(keys: Collection[bytes]) -> bytes:
    """Return the RESP array of some keys."""
    if type(keys) is SharedKeys:
        return keys.encoded
    return b"*%d\r\n" % len(keys) + b"".join([b"$%d\r\n%b\r\n" % (len(key), key) for key in keys])
