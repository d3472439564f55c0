"""What a handler does so that state which Redis keeps per server holds on all nodes when it has answered.

These generators pause the command until the other nodes have answered (shell/cluster/peer_calls.py). On a
single node they return at once.
"""

from collections.abc import Generator
from typing import Any

from resp_kv.config.directives import DIRECTIVES
from resp_kv.errors import CommandError


def calls_of(client: Any) -> Any:
    """Return the PeerCalls, or None if there is no other node, or the command has come from one."""
    relay = client.node.relay
    return relay.calls if relay is not None and relay.others and not hasattr(client, "is_peer") else None


def propagate(client: Any) -> Generator[int, None, None]:
    """Wait until the other nodes have all code, subscriptions and settings that this node has sent them."""
    if calls := calls_of(client):
        client.node.relay.tell_changes()
        yield from calls.call(client, [b"PING"])


def for_their_clients(client: Any, args: list[bytes]) -> Generator[int, None, list[bytes]]:
    """Run a CLIENT command on the other nodes, and return the encoded replies that are no errors. A cluster
    client asks each node itself, so nothing is run for it."""
    calls = calls_of(client)
    if calls is None or client.node.cluster is None or client.node.router.scans.gets_share(client):
        return []
    replies = yield from calls.call(client, args)
    return [reply for _, reply in sorted(replies.items()) if not reply.startswith(b"-")]


def for_their_users(client: Any, args: list[bytes]) -> Generator[int, None, CommandError | None]:
    """With cluster-standalone, run an ACL command on the other nodes. Return the error to report after it has
    run here, if one of them has not confirmed it."""
    calls = calls_of(client)
    if calls is None or not client.node.config.get("cluster-standalone"):
        return None
    replies = yield from calls.call(client, args)
    errors = [reply[1:-2].decode(errors="replace") for reply in replies.values() if reply.startswith(b"-")]
    others = len(client.node.relay.others)
    failed = others - len(replies) + len(errors)
    if not failed or not client.may_wait:
        return None
    return CommandError(f"ERR done on this node, but {failed} of {others} other nodes have not confirmed it "
                        f"({errors[0] if errors else 'no answer'}); repeat it when they can")


def is_shared(node: Any, name: bytes) -> bool:
    """Return whether CONFIG SET changes a directive on all nodes. Those about encodings decide the results of
    commands, which run at the coordinator of their keys. The password belongs to the users."""
    directive = DIRECTIVES.get(name.decode(errors="replace").lower().replace("ziplist", "listpack"))
    return directive is not None and (directive.group == "Encodings" or (
        directive.name == "requirepass" and bool(node.config.get("cluster-standalone"))))


def share_directives(client: Any, args: list[bytes]) -> Generator[int, None, None]:
    """Pass on the shared directives of a CONFIG SET that has succeeded here. Raises CommandError."""
    pairs = zip(args[2::2], args[3::2], strict=True)
    shared = [word for pair in pairs if is_shared(client.node, pair[0]) for word in pair]
    if b"requirepass" in map(bytes.lower, shared[::2]):
        if failure := (yield from for_their_users(client, [*args[:2], *shared])):
            raise failure
    elif shared and (calls := calls_of(client)):
        yield from calls.call(client, [*args[:2], *shared])


def has_client(client: Any, client_id: int) -> Generator[int, None, bool]:
    """Return whether some node has this client, and prepare that node for invalidations to it."""
    calls = calls_of(client)
    member = None if calls is None else calls.member_of(client_id)
    if member is None:
        return client_id in client.node.clients
    replies = yield from calls.call(client, [b"REDIRECT", b"%d" % client_id], [member])
    return not client.may_wait or replies.get(member) == b":1\r\n"
