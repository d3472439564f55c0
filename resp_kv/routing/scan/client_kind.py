"""Which clients are cluster clients, as far as one node can tell (docs/decisions/0034-scan-on-a-cluster.md).

A cluster client reads the map of slots over one connection to one node, and then works over others, which
look like those of a plain client. So a node remembers the *origin* of whoever reads the map: its host and the
name of its library. It does so for GRACE_MS, and then while a connection is open that the origin made at that
time, which is about as long as the program runs.
"""

GRACE_MS = 10_000
ORIGINS_MAX = 10_000
LIBRARY_BYTES_MAX = 64


class ClientDetector:
    """`node` is the Node."""

    def __init__(self, node):
        self.node = node
        self.ids = set()               # of connections that have read the map themselves
        self.origins = {}              # origin -> (from, until) when its connections count; the oldest first

    def note(self, client, *, with_origin):
        """This connection reads the map. `with_origin`: it may do so for other connections."""
        if len(self.ids) > 2 * len(self.node.clients):
            self.ids.intersection_update(self.node.clients)
        self.ids.add(client.id)
        if with_origin:
            self.note_origin(origin_of(client), client.created_ms)

    def note_origin(self, origin, from_ms):
        if self.has_origin(origin):
            from_ms = min(from_ms, self.origins.pop(origin)[0])
        self.origins[origin] = from_ms, self.node.monotonic_ms + GRACE_MS
        if len(self.origins) > ORIGINS_MAX:
            del self.origins[next(iter(self.origins))]

    def has_origin(self, origin):
        """Whether a program that has read the map here still seems to run there."""
        if origin not in self.origins:
            return False
        from_ms, until_ms = self.origins[origin]
        if self.node.monotonic_ms <= until_ms or any(
                from_ms <= client.created_ms <= until_ms and origin_of(client) == origin
                for client in self.node.clients.values()):
            return True
        del self.origins[origin]
        return False


def origin_of(client):
    """Host and library, as bytes that are the same at every node."""
    host = client.addr.rpartition(":")[0].strip("[]")
    # A client that starts at "localhost" may come by IPv6, and is then told IPv4 addresses.
    return b"%s %s" % (b"127.0.0.1" if host == "::1" else host.encode(), client.lib_name[:LIBRARY_BYTES_MAX])
