"""What a handler does so that a change holds in all `processes` behind its port (shell/processes/group.py).

    with changing(client):
        ...                                        # the change, without a pause
    yield from confirm_processes(client, args)

On a server with one process, both do nothing.
"""

from collections.abc import Generator, Iterator
from contextlib import contextmanager
from typing import Any

from resp_kv.errors import CommandError

CHANGING = frozenset(("acl|setuser", "acl|deluser", "acl|load", "acl|save", "config|set", "config|resetstat",
                      "config|rewrite"))


@contextmanager
def changing(client: Any) -> Iterator[None]:
    """Raises CommandError, also if a change that this process had missed has revoked the client's login."""
    group = client.node.host.processes
    if group is None:
        yield
        return
    was_logged_in = getattr(client, "authenticated", False)
    with group.changing():
        if was_logged_in and not client.authenticated:
            raise CommandError("NOAUTH Authentication required.")
        yield


def confirm_processes(client: Any, args: list[bytes]) -> Generator[int, None, None]:
    """Wait until all processes have the change. In a transaction EXEC does that. Raises CommandError."""
    group = client.node.host.processes
    if group is not None and getattr(client, "may_wait", False):
        late = yield from wait_for_processes(client)
        if error := group.error_of(client, args, late):
            raise error


def confirm_queued(client: Any, queued: list[tuple[Any, list[bytes]]],
                   replies: list[Any]) -> Generator[int, None, list[Any]]:
    """Return the replies of a transaction, with the errors that its changes would have got by themselves."""
    late = yield from wait_for_processes(client)
    return [reply if row.name not in CHANGING or isinstance(reply, CommandError)
            else client.node.host.processes.error_of(client, args, late) or reply
            for (row, args), reply in zip(queued, replies, strict=True)]


def wait_for_processes(client: Any) -> Generator[int, None, list[int]]:
    with kept_open(client):
        late: list[int] = yield from client.node.host.processes.wait(client)
    return late


@contextmanager
def kept_open(client: Any) -> Iterator[None]:
    """A client that has deleted its own user is closed after the reply; a closing one is never resumed."""
    is_closing, client.closing = client.closing, False
    try:
        yield
    finally:
        client.closing |= is_closing
