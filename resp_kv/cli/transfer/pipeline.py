"""Pipelined commands whose replies are handed over one key at a time.

redis-py's own pipeline collects all replies before it returns. That takes unbounded memory with large values,
and after a lost connection it cannot tell which writes were acknowledged.
"""

import re
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from redis import RedisError, ResponseError
from redis.crc import key_slot
from redis.exceptions import MovedError

from resp_kv.cli.transfer.servers import Server
from resp_kv.config.addresses import Address

Command = tuple[str | bytes | int, ...]

REDIRECTS_MAX = 5
IDLE_S_MAX = 5                   # a server with a `timeout` may have closed a connection that waited longer
MOVED = re.compile(r"MOVED \d+ (\S*):(\d+)")


class Pipeline:
    """Sends commands to one database, at the server itself or at the node `home`, and follows MOVED.

    `options` are those of redis-py's connections."""

    def __init__(self, server: Server, database: int, home: Address | None = None, **options: Any) -> None:
        self.server, self.database, self.home, self.options = server, database, home, options
        self.connections: dict[Address | None, Any] = {}
        self.used_s: dict[Address | None, float] = {}
        self.owners: dict[int, Address] = {}

    def with_timeout(self, timeout_s: float) -> "Pipeline":
        """Return a pipeline to the same place, with connections of its own that wait so long for a reply."""
        other = Pipeline(self.server, self.database, self.home, socket_timeout=timeout_s)
        other.owners = self.owners
        return other

    def close(self) -> None:
        for connection in self.connections.values():
            connection.disconnect()

    def call(self, key: bytes, *commands: Command) -> Any:
        """Return the last reply to commands of the key's slot. Raises the first error reply."""
        [(_, replies)] = self.run({key: commands})
        for reply in replies:
            if isinstance(reply, ResponseError):
                raise reply
        return replies[-1]

    def run(self, commands: Mapping[bytes, Sequence[Command]]) -> Iterator[tuple[bytes, list[Any]]]:
        """Yield each key with the replies to its commands, in any order. Error replies are ResponseErrors.

        Raises RedisError when a connection fails. Read to the end before the next call."""
        waiting = list(commands)
        for _ in range(REDIRECTS_MAX):
            by_node: dict[Address | None, list[bytes]] = {}
            for key in waiting:
                by_node.setdefault(self.owner_of(key), []).append(key)
            waiting = []
            for address, keys in by_node.items():
                connection = self.connection_to(address)
                connection.send_packed_command(
                    connection.pack_commands([command for key in keys for command in commands[key]]))
                for key in keys:
                    replies = [read_reply(connection) for _ in commands[key]]
                    if owner := next(filter(None, map(moved_to, replies)), None):
                        self.owners[key_slot(key)] = owner
                        waiting.append(key)
                    else:
                        yield key, replies
            if not waiting:
                return
        raise RedisError(f"the nodes of {self.server.name} keep redirecting to each other")

    def owner_of(self, key: bytes) -> Address | None:
        return self.owners.get(key_slot(key), self.home) if self.owners else self.home

    def connection_to(self, address: Address | None) -> Any:
        if address not in self.connections:
            pool = self.server.pool_of(self.database, address, **self.options)
            self.connections[address] = pool.make_connection()
        elif time.monotonic() - self.used_s[address] > IDLE_S_MAX:
            self.connections[address].disconnect()     # the next command connects again
        self.used_s[address] = time.monotonic()
        return self.connections[address]


def read_reply(connection: Any) -> Any:
    try:
        return connection.read_response()
    except ResponseError as error:
        return error.with_traceback(None)          # its frames would keep the payloads of the batch alive


def moved_to(reply: object) -> Address | None:
    if not isinstance(reply, ResponseError):
        return None
    found = MOVED.fullmatch(f"MOVED {reply}" if isinstance(reply, MovedError) else str(reply))
    return (found[1], int(found[2])) if found else None
