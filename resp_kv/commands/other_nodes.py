"""What a handler does so that state which Redis keeps per server holds on all nodes when it has answered.

These generators pause the command until the other nodes have answered (node/other_nodes.py). On a
single node they return at once.
"""

from collections.abc import Generator
from typing import Any

from resp_kv.commands.library_quorum import changes_libraries, confirmed_replies
from resp_kv.commands.other_processes import CHANGING, confirm_processes, confirm_queued, kept_open
from resp_kv.config.directives import DIRECTIVES
from resp_kv.errors import CommandError

CHANGING_USERS = frozenset(("acl|setuser", "acl|deluser"))
SAVING_USERS = frozenset(("acl|load", "acl|save", "config|rewrite"))
LISTENING = frozenset(("subscribe", "psubscribe", "ssubscribe", "client|tracking"))


def may_call(client: Any) -> bool:
    """Return False if there is no other node, or the command has come from one."""
    return bool(client.node.others.members) and not hasattr(client, "is_peer")


def is_on_cluster_port(client: Any) -> bool:
    """Return whether a command has come by cluster-client-port. A script at another node does not know."""
    return getattr(client, "on_cluster_port", False)


def propagate(client: Any) -> Generator[int, None, None]:
    """Wait until the other nodes have all code, subscriptions and settings that this node has sent them."""
    if may_call(client):
        yield from client.node.others.propagate(client)


def confirm_when_propagated(client: Any) -> None:
    """Like `propagate`, but only the reply waits: the client's next commands take effect at once."""
    if client.may_wait and may_call(client):
        client.node.others.confirm_when_propagated(client)


def for_their_clients(client: Any, args: list[bytes]) -> Generator[int, None, list[bytes]]:
    """Run a CLIENT command on the other nodes, and return the encoded replies that are no errors. A cluster
    client asks each node itself, so nothing is run for it."""
    if not may_call(client) or client.node.others.sees_only_this_node(client):
        return []
    replies = yield from client.node.others.call(client, args)
    return [reply for _, reply in sorted(replies.items()) if not reply.startswith(b"-")]


def sets_users(node: Any, args: list[bytes]) -> bool:
    """Return whether a CONFIG SET names requirepass, or levels that are shared with the users."""
    names, shared = set(map(bytes.lower, args[2::2])), node.others.shared_users
    return b"requirepass" in names or bool(b"user-consistency" in names and shared and shared.shares_levels)


def changes_users(node: Any, name: str, args: list[bytes]) -> bool:
    return name in CHANGING_USERS or name in SAVING_USERS or (name == "config|set" and sets_users(node, args))


def changes_shared_users(node: Any, queued: list[tuple[Any, list[bytes]]]) -> bool:
    return node.others.shared_users is not None and any(
        changes_users(node, row.name, args) for row, args in queued)


def catch_up_users(client: Any) -> Generator[int, None, None]:
    """Where users are shared, wait for the changes that this node may have missed, before it makes one. In a
    transaction EXEC does that. A client whose login they revoke is closed, and its command never goes on."""
    if client.node.others.shared_users is not None and client.may_wait:
        yield from client.node.others.shared_users.quorum.catch_up(client)


def confirm_users(client: Any, *, saved: bool = False) -> Generator[int, None, None]:
    """Where users are shared, wait until the other nodes have the users of this one, or have also saved
    them. In a transaction EXEC does that. Raises CommandError."""
    shared = client.node.others.shared_users
    if shared is None or not client.may_wait:
        return
    with kept_open(client):
        yield from shared.quorum.confirm(client, saved=saved)


def confirm_change(client: Any, args: list[bytes], shared: Any, *,
                   saved: bool = False) -> Generator[int, None, None]:
    """Wait for all whom a command concerns. `shared` is the SharedUsers if it has changed them."""
    if shared:
        yield from confirm_users(client, saved=saved)
    yield from confirm_processes(client, args)


def begins_to_listen(node: Any, queued: list[tuple[Any, list[bytes]]]) -> bool:
    return node.others.is_cluster and any(row.name in LISTENING for row, _ in queued)


def concerns_others(node: Any, queued: list[tuple[Any, list[bytes]]]) -> bool:
    """Return whether EXEC has to call `confirm_transaction`."""
    if changes_libraries(node, queued):
        return True
    return changes_shared_users(node, queued) or begins_to_listen(node, queued) or (
        node.host.processes is not None and any(row.name in CHANGING for row, _ in queued))


def confirm_transaction(client: Any, queued: list[tuple[Any, list[bytes]]],
                        replies: list[Any]) -> Generator[int, None, list[Any]]:
    """Return the reply of EXEC, once the other nodes and processes have its changes. A change that they do
    not confirm gets the error that it would get by itself."""
    changes = {at: row.name for at, (row, args) in enumerate(queued)
               if changes_users(client.node, row.name, args) and not isinstance(replies[at], CommandError)}
    try:
        if changes:
            yield from confirm_users(client, saved=not SAVING_USERS.isdisjoint(changes.values()))
    except CommandError as error:
        replies = [error if at in changes else reply for at, reply in enumerate(replies)]
    replies = yield from confirmed_replies(client, queued, replies)
    if begins_to_listen(client.node, queued):
        confirm_when_propagated(client)
    if client.node.host.processes is None:
        return replies
    return (yield from confirm_queued(client, queued, replies))


def is_shared(name: bytes) -> bool:
    """Return whether CONFIG SET changes a directive on all nodes. Those about encodings decide the results of
    commands, which run at the coordinator of their keys."""
    directive = DIRECTIVES.get(name.decode(errors="replace").lower().replace("ziplist", "listpack"))
    return directive is not None and directive.group == "Encodings"


def share_directives(client: Any, args: list[bytes]) -> Generator[int, None, None]:
    """Pass on the shared directives of a CONFIG SET that has succeeded here."""
    pairs = zip(args[2::2], args[3::2], strict=True)
    shared = [word for pair in pairs if is_shared(pair[0]) for word in pair]
    if shared and may_call(client):
        informed = () if client.node.host.processes is None else client.node.host.processes.members()
        members = [member for member in client.node.others.members if member not in informed]
        yield from client.node.others.call(client, [*args[:2], *shared], members)


def has_client(client: Any, client_id: int) -> Generator[int, None, bool]:
    """Return whether some node has this client, and prepare that node for invalidations to it."""
    member = client.node.others.member_of(client_id) if may_call(client) else None
    if member is None:
        return client_id in client.node.clients
    replies = yield from client.node.others.call(client, [b"REDIRECT", b"%d" % client_id], [member])
    return not client.may_wait or replies.get(member) == b":1\r\n"
