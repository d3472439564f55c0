"""Counts the commands that a client has sent before it left, and that never ran (dispatch/departure.pxd).

A connection may hold a gigabyte of them, so they are counted in portions, between the loop's other work.
"""

import asyncio
from typing import Any

COMMANDS_A_PORTION = 20_000


def count_dropped(loop: asyncio.AbstractEventLoop, connection: Any, from_socket: bytes) -> None:
    """Add the rest of a closed connection's input to the statistics. `from_socket` is what was not read yet.
    A command that has blocked is still in the input, but it has run."""
    def count_portion(from_socket: bytes, already_run: int) -> None:
        found = connection.skip_commands(from_socket, COMMANDS_A_PORTION)
        if found > already_run:
            transaction, connection.transaction = connection.transaction, None
            queued = 0 if transaction is None else transaction.count
            connection.node.stats.dropped_commands += queued + found - already_run
        if found == COMMANDS_A_PORTION:
            loop.call_soon(count_portion, b"", 0)

    if from_socket or connection.query_buffer_bytes:
        loop.call_soon(count_portion, from_socket, int(connection.queued))
