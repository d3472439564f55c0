"""The round trips around a change of function libraries on a cluster.

    before    a majority answers, or the change is refused. With their answers come the changes that this
              node has missed (scripts/shelf.py)
    after     a majority has the change, or its outcome is open; the other nodes get a short wait

A member that is suspect or is refilled after a loss counts for neither: it may be the only one that two
majorities share, and have forgotten the earlier change. If all members answer, none can hide a change, so
that is enough in any state. A member that has just joined has forgotten nothing, and counts.

Libraries are not in the commit log, so a transaction cannot change them atomically with its other writes.
"""

from collections.abc import Generator
from typing import Any

from cluster.quorum.failure import NOTHING_DONE
from resp_kv.errors import CommandError

CHANGING_FUNCTIONS = frozenset(("function|delete", "function|flush", "function|load", "function|restore"))
NO_MAJORITY = ("NOQUORUM functions can be changed only while most nodes answer and have caught up"
               f"{NOTHING_DONE}")
UNCONFIRMED = "NOQUORUM most nodes have not confirmed this change of functions; it may still take effect"
BESIDE_WRITES = ("EXECABORT on a cluster a transaction cannot change functions together with other writes: "
                 f"send FUNCTION before or after it{NOTHING_DONE}")

Queued = list[tuple[Any, list[bytes]]]


def changes_libraries(node: Any, queued: Queued) -> bool:
    """Return whether a transaction changes the libraries of a cluster."""
    return node.others.is_cluster and any(row.name in CHANGING_FUNCTIONS for row, _ in queued)


def check_transaction(client: Any, queued: Queued) -> Generator[int, None, None]:
    """Raise CommandError if a transaction changes libraries, and must not run."""
    if not changes_libraries(client.node, queued):
        return
    if any(row.is_write and row.name not in CHANGING_FUNCTIONS for row, _ in queued):
        raise CommandError(BESIDE_WRITES)
    yield from before_change(client)


def before_change(client: Any) -> Generator[int, None, None]:
    """Raises CommandError. In a transaction EXEC does this, and `after_change`."""
    if client.may_wait and not (yield from client.node.others.reaches_majority(client)):
        raise CommandError(NO_MAJORITY)


def after_change(client: Any) -> Generator[int, None, None]:
    """Raises CommandError."""
    if not client.may_wait:
        return
    if not (yield from client.node.others.reaches_majority(client)):
        raise CommandError(UNCONFIRMED)
    yield from client.node.others.propagate(client)


def confirmed_replies(client: Any, queued: Queued, replies: list[Any]) -> Generator[int, None, list[Any]]:
    """Return the replies of a transaction, with an error for each change that was not confirmed."""
    try:
        if changes_libraries(client.node, queued):
            yield from after_change(client)
    except CommandError as error:
        return [error if row.name in CHANGING_FUNCTIONS and not isinstance(reply, CommandError) else reply
                for (row, _), reply in zip(queued, replies, strict=True)]
    return replies
