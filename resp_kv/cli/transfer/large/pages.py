"""Asking for a collection page by page, with as many items as make about one portion."""

from collections.abc import Callable
from typing import Any

from redis import ResponseError

from resp_kv.cli.transfer.large.retries import is_transient, patiently
from resp_kv.cli.transfer.pipeline import Command, Pipeline
from resp_kv.rdb.content import (
    ITEM_BYTES,
    PORTION_BYTES,
    PORTION_ITEMS,
    Changed,
    Unreadable,
)

COUNT_MIN = 2
SHRINKAGE = 8                    # of a page that the server has refused for its size
GONE = ("WRONGTYPE", "NOGROUP", "no such key")


class ReplyTooLarge(Unreadable):
    """The reply would exceed the server's max-reply-bytes."""


class Pager:
    """Reads one key. `count` is the number of items to ask for next.

    Methods raise Changed if the key is no longer of this type, Unreadable if the server refuses a command,
    and RedisError if it keeps failing."""

    def __init__(self, pipeline: Pipeline, key: bytes, type: str) -> None:
        self.pipeline, self.key, self.type = pipeline, key, type
        self.count = COUNT_MIN

    def ask(self, *command: str | bytes | int) -> Any:
        try:
            return patiently(lambda _: self.pipeline.call(self.key, command))
        except ResponseError as error:
            if is_transient(error):
                raise
            if str(error).startswith(GONE):
                raise Changed from None
            kind = ReplyTooLarge if "max-reply-bytes" in str(error) else Unreadable
            raise kind(f"cannot be read from {self.pipeline.server.name}: {error}") from None

    def page(self, command_for: Callable[[int], Command]) -> Any:
        """Return the reply to the command for `count` items. That is lowered if the reply is too large."""
        while True:
            try:
                return self.ask(*command_for(self.count))
            except ReplyTooLarge:
                if self.count == 1:
                    raise
                self.count = max(self.count // SHRINKAGE, 1)

    def adapt_to(self, items: list[Any]) -> None:
        """Expect the next items to be like these."""
        if items:
            self.expect(len(items), sum(map(ITEM_BYTES[self.type], items)))

    def expect(self, count: int, size: int) -> None:
        """Expect so many items to have `size` bytes."""
        self.count = min(max(count * PORTION_BYTES // max(size, 1), COUNT_MIN), PORTION_ITEMS)

    def check_type(self) -> None:
        """A key that was deleted looks like one whose last page has been read, so this follows that page."""
        if self.ask("TYPE", self.key) != self.type.encode():
            raise Changed
