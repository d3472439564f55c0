"""Error replies of a leader count at the node of their client, as the calls themselves do."""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Any

from resp_kv.resp.encoding import decoded_commands, elements_of
from resp_kv.routing.execute.command_keys import known_row


def count_failures(node: Any, commands: bytes, replies: bytes) -> None:
    """Count the errors among the replies to a part of a batch's text."""
    lines: Iterator[list[bytes]] = iter(decoded_commands(commands)[0])
    for reply in elements_of(b"*\r\n" + replies):
        words = next(lines)
        if words[0] == b"multi":
            count_in_transaction(node, map(known_row, list(islice(lines, int(words[1])))), reply)
        else:
            count_failure(node, known_row(words), reply)


def commands_in(text: bytes) -> Iterator[list[tuple[Any, list[bytes]]]]:
    """Yield [(row, args), ...] for each command or transaction of a batch's text."""
    lines: Iterator[list[bytes]] = iter(decoded_commands(text)[0])
    for words in lines:
        queued = islice(lines, int(words[1])) if words[0] == b"multi" else [words]
        yield [(known_row(args), args) for args in queued]


def count_in_transaction(node: Any, rows: Iterable[Any], reply: bytes) -> None:
    if reply.startswith(b"*") and b"\n-" in reply:
        for row, element in zip(rows, elements_of(reply), strict=False):
            count_failure(node, row, element)


def count_failure(node: Any, row: Any, reply: bytes) -> None:
    if reply.startswith(b"-"):
        row.failed_calls += 1
        node.note_replica_error(reply[1:-2].decode("utf-8", "surrogateescape"))
