"""The items of a collection, wherever they come from: a file, a payload, or the replies of a server.

    type      item
    list      value
    set       member
    zset      (member, score)
    hash      (field, value, deadline in Unix milliseconds or 0)
    stream    (id as 16 bytes, fields and values by turns); the rest of a stream is in stream_state.py
"""

import contextlib
import pickle
import tempfile
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple, TypeVar

from resp_kv.rdb.stream_state import StreamState

T = TypeVar("T")

PORTION_ITEMS = 1000
PORTION_BYTES = 512 << 10
WORD_BYTES = 16                  # charged for each field and value of an entry, which may have thousands

ITEM_BYTES: dict[str, Callable[[Any], int]] = {
    "list": len,
    "set": len,
    "zset": lambda item: len(item[0]),
    "hash": lambda item: len(item[0]) + len(item[1]),
    "stream": lambda item: sum(map(len, item[1])) + WORD_BYTES * len(item[1]),
}


class Unreadable(Exception):
    """The items of this key cannot be read, for the reason in the message. Other keys may be."""


class Changed(Exception):
    """The key has changed in such a way that the reading cannot go on. It has to be looked up again."""


class Content(NamedTuple):
    """Each call of `items` reads them from the start. It may raise Unreadable, Changed or RedisError."""

    type: str
    items: Callable[[], Iterable[Any]]
    stream: StreamState | None = None

    def portions(self) -> Iterator[list[Any]]:
        return batched(self.items(), ITEM_BYTES[self.type], PORTION_ITEMS, PORTION_BYTES)

    def without_expired_fields(self, now_ms: int) -> "Content":
        """Return the content as clients see it. A dump still has the fields that its server has not swept."""
        if self.type != "hash":
            return self
        return self._replace(items=lambda: (field for field in self.items() if not 0 < field[2] <= now_ms))


def in_memory(type: str, items: list[Any], stream: StreamState | None = None) -> Content:
    return Content(type, lambda: items, stream)


@contextlib.contextmanager
def spooled(content: Content, folder: str) -> Iterator[Content]:
    """Read the items once, into a temporary file in `folder`. Gives a content that stays the same."""
    with tempfile.TemporaryFile(dir=folder) as file:
        for portion in content.portions():
            pickle.dump(portion, file)
        size = file.tell()

        def items() -> Iterator[Any]:
            file.seek(0)
            while file.tell() < size:
                yield from pickle.load(file)

        yield content._replace(items=items)


def batched(items: Iterable[T], size_of: Callable[[T], int], count_max: int,
            bytes_max: int) -> Iterator[list[T]]:
    """A batch ends once it has reached either limit, so it has at most `bytes_max` plus one item."""
    batch, size = [], 0
    for item in items:
        batch.append(item)
        size += size_of(item)
        if len(batch) == count_max or size >= bytes_max:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch
