"""Tells cluster clients from plain ones, as far as one node can (docs/decisions/0034-scan-on-a-cluster.md).

A cluster client reads the map of slots over one connection to one node, and then works over other
connections, which look like those of a plain client. So a node remembers the *origin* of each client that
reads the map: its host and the name of its library. It does so for GRACE_MS, and then while a connection from
that time stays open, which is about as long as the program runs.
"""

from typing import Any

GRACE_MS = 10_000
ORIGINS_MAX = 10_000
LIBRARY_BYTES_MAX = 64


class ClientDetector:
    def __init__(self, node: Any) -> None:
        self.node = node
        self.ids: set[int] = set()       # of the connections that have read the map themselves
        self.origins: dict[bytes, tuple[int, int]] = {}    # -> when its connections were made; oldest first

    def note(self, client: Any, *, with_origin: bool) -> None:
        """Note that a connection reads the map; `with_origin` if it may do so for other connections."""
        if len(self.ids) > 2 * len(self.node.clients):
            self.ids.intersection_update(self.node.clients)
        self.ids.add(client.id)
        if with_origin:
            self.note_origin(origin_of(client), client.created_ms)

    def note_origin(self, origin: bytes, from_ms: int) -> None:
        if self.has_origin(origin):
            from_ms = min(from_ms, self.origins.pop(origin)[0])
        self.origins[origin] = from_ms, self.node.monotonic_ms + GRACE_MS
        if len(self.origins) > ORIGINS_MAX:
            del self.origins[next(iter(self.origins))]

    def has_origin(self, origin: bytes) -> bool:
        """Return whether a program that has read the map here still seems to run at that origin."""
        if origin not in self.origins:
            return False
        from_ms, until_ms = self.origins[origin]
        if self.node.monotonic_ms <= until_ms or any(
                from_ms <= client.created_ms <= until_ms and origin_of(client) == origin
                for client in self.node.clients.values()):
            return True
        del self.origins[origin]
        return False


def origin_of(client: Any) -> bytes:
    """Return a client's host and library, as bytes that are the same at every node."""
    host = client.addr.rpartition(":")[0].strip("[]")
    # A client that starts at "localhost" may come by IPv6, and is then told IPv4 addresses.
    return b"%s %s" % (b"127.0.0.1" if host == "::1" else host.encode(), client.lib_name[:LIBRARY_BYTES_MAX])
