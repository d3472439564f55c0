"""Cluster clients that reconnect and follow MOVED as Lettuce and Redisson do with their default settings.

They have no clock and no sockets. `connect(port)` returns a function that runs a command, and both raise
ConnectionError if the node does not run. Call `tick` with the time, and `get` to see whether a key is served
at once. The real clients would hold the command back instead, or retry it later.
"""

from contextlib import suppress

from cluster.placement.keys import slot_of


def read_map(ask):
    """Return {port: [(first slot, last slot), ...]} of all nodes that CLUSTER NODES lists."""
    lines = [line.split() for line in ask("CLUSTER", "NODES").decode().splitlines()]
    return {int(words[1].partition("@")[0].rpartition(":")[2]): [
        tuple(map(int, edges.split("-"))) for edges in words[8:]] for words in lines}


def moved_to(reply):
    return int(str(reply).rpartition(":")[2]) if str(reply).startswith("MOVED ") else None


class MapClient:
    refresh_ms = 0

    def __init__(self, connect, seed):
        self.connect, self.map = connect, read_map(connect(seed))
        self.now_ms = self.read_ms = self.reads = 0

    def tick(self, now_ms):
        self.now_ms = now_ms
        if now_ms >= self.read_ms + self.refresh_ms:
            self.refresh()

    def refresh(self):
        """The nodes take turns, where the real clients choose one at random."""
        self.read_ms, self.reads, ports = self.now_ms, self.reads + 1, self.sources()
        for port in (ports * 2)[self.reads % len(ports):]:
            with suppress(ConnectionError):
                self.map = read_map(self.connect(port))
                return

    def sources(self):
        return sorted(self.map)

    def master_of(self, key):
        slot = slot_of(key.encode())
        return next(port for port, ranges in self.map.items()
                    if any(first <= slot <= last for first, last in ranges))

    def get(self, key):
        try:
            reply = self.send(self.master_of(key), key)
            return moved_to(reply) is None or moved_to(self.send(moved_to(reply), key)) is None
        except ConnectionError:
            return False


class Lettuce(MapClient):
    """It keeps the connection of every node that the map lists, failed or not. A closed one is opened again
    after 1, 2, 4 ms and so on, up to 30 s. Nothing hastens that: neither MOVED nor a new map.

    Its periodic refresh is turned on."""

    refresh_ms = 2000

    def __init__(self, connect, seed):
        super().__init__(connect, seed)
        self.connections = {port: connect(port) for port in self.map}
        self.retries = {}                          # port -> (when, the delay before it)

    def tick(self, now_ms):
        for port, ask in list(self.connections.items()):
            try:
                ask("PING")
            except ConnectionError:
                del self.connections[port]
                self.retries[port] = now_ms + 1, 1
        for port, (at_ms, delay_ms) in list(self.retries.items()):
            if now_ms >= at_ms:
                self.reconnect(port, now_ms, min(2 * delay_ms, 30_000))
        super().tick(now_ms)

    def reconnect(self, port, now_ms, next_delay_ms):
        try:
            self.connections[port] = self.connect(port)
            del self.retries[port]
        except ConnectionError:
            self.retries[port] = now_ms + next_delay_ms, next_delay_ms

    def send(self, port, key):
        if port not in self.connections:
            raise ConnectionError(f"{port} is not connected yet")
        return self.connections[port]("GET", key)


class Redisson(MapClient):
    """It reads the map every five seconds, and never because of MOVED. It knows only masters with slots."""

    refresh_ms = 5000

    def sources(self):
        return sorted(port for port, ranges in self.map.items() if ranges)

    def send(self, port, key):
        if not self.map.get(port):
            raise ConnectionError(f"{port} has not been discovered yet")
        return self.connect(port)("GET", key)
