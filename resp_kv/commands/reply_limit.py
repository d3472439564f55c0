"""The limit on the size of one reply: the directive max-reply-bytes.

A short command can ask for the same value many times (MGET k k k, a negative count, SORT with many GETs), so
its reply is bounded neither by the request nor by the data. Three rules keep such a reply out of memory:

- The reply of a command that does not write is measured before it is encoded (`check_reply`).
- A handler that copies values while it builds its reply charges each one to a `ReplyBudget`.
- The replies of a transaction share one budget (`run_within_limit`).

A single string is never refused, because other limits bound it. Neither is the reply of a command that
removes what it returns: the data bounds it, and a refusal would lose that data.
"""

from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from resp_kv.errors import CommandError
from resp_kv.resp.sizes import reply_bytes

Value = TypeVar("Value")

REMOVING = frozenset(
    "blmpop blpop brpop bzmpop bzpopmax bzpopmin getdel lmpop lpop rpop spop zmpop zpopmax zpopmin".split())
SHORT_REPLY_BYTES = 1024         # replacing such a reply by an error would save nothing


class ReplyTooLarge(CommandError):
    def __init__(self, bytes_max: int, advice: str = "ask for less at a time") -> None:
        text = f"ERR reply is larger than {bytes_max} bytes (directive max-reply-bytes): {advice}"
        super().__init__(text)  # type: ignore[no-untyped-call]


class ReplyBudget:
    """The bytes that the reply to `client` may still grow by."""

    __slots__ = ("bytes_max", "left")

    def __init__(self, client: Any) -> None:
        self.bytes_max: int = client.node.config.get("max-reply-bytes")
        self.left = self.bytes_max

    def charge(self, value: Value, times: int = 1) -> Value:
        """Count `value` as part of the reply, and return it. Raises ReplyTooLarge."""
        self.left -= times * reply_bytes(value, self.left)
        if self.left < 0:
            raise ReplyTooLarge(self.bytes_max)
        return value


def check_reply(client: Any, row: Any, value: Value) -> Value:
    """Return `value`, the reply to the command `row`, or raise ReplyTooLarge. Transactions and scripts have
    applied their own limits, and may have written."""
    if row.is_write or type(value) is bytes or row.name == "exec" or row.group == "scripting":
        return value
    return ReplyBudget(client).charge(value)


def run_within_limit(client: Any, queued: Iterable[tuple[Any, list[bytes]]],
                     call: Callable[[Any, list[bytes]], object]) -> list[object]:
    """Return the replies of a transaction's commands, which `call(row, args)` runs.

    Every write runs. From the reply that exceeds the limit on, reads are not run, and long replies are
    replaced by an error."""
    bytes_max = left = ReplyBudget(client).bytes_max
    replies: list[object] = []
    for row, args in queued:
        if left < 0 and "readonly" in row.flags:
            replies.append(ReplyTooLarge(bytes_max))
            continue
        reply = call(row, args)
        size = reply_bytes(reply, bytes_max)
        left -= size
        replies.append((error_beyond_limit(row, size, bytes_max) if left < 0 else None) or reply)
    return replies


def error_beyond_limit(row: Any, size: int, bytes_max: int) -> ReplyTooLarge | None:
    """Return the error that replaces a reply of `size` bytes once its transaction has exceeded the limit, or
    None if the reply stays. The size is 0 for a read that was not run."""
    if size and (size <= SHORT_REPLY_BYTES or row.name in REMOVING):
        return None
    if "readonly" in row.flags:
        return ReplyTooLarge(bytes_max)
    return ReplyTooLarge(bytes_max, "the command was run, and its writes are done")
