"""The sockets of `sentinel-port`. Its clients ask a few questions each, so asyncio's transports will do."""

import asyncio
import contextlib
import itertools
import logging
import socket
from typing import Any, cast

from resp_kv.commands.server import info_sections
from resp_kv.sentinel.directory import Directory, Master
from resp_kv.sentinel.discovery import Discovery
from resp_kv.sentinel.session import Session
from resp_kv.shell.sockets.listeners import ACCEPT_RETRY_S

log = logging.getLogger("resp_kv.sentinel")

HANDSHAKE_S = 10.0
UNSENT_BYTES_MAX = 1 << 20
READ_BYTES = 1024                      # at a time, so that a long pipeline does not hold up the node
CONNECTION_BYTES, TLS_BYTES = 3000, 48_000     # as measured by `python -m benchmarks.memory.pools`


class SentinelListener:
    """`server` is the Server. `connections` has a limit of its own, since anybody may open them."""

    def __init__(self, server: Any) -> None:
        self.server, self.node, self.config = server, server.node, server.config
        self.directory: Directory = server.sentinel_directory
        if server.cluster is not None:
            server.cluster.member.heartbeats.on_update = self.announce_changes
        self.connections: set[Connection] = set()
        self.backlogged: set[Connection] = set()           # those that may have unsent bytes
        self.buffer = memoryview(bytearray(READ_BYTES))
        self.acceptors: list[asyncio.Task[None]] = []
        self.ids = itertools.count(1)
        self.announced: dict[bytes, Master] = {}           # the last master of each name
        self.known: set[bytes] = set()                     # the names that have one now

    def listen(self) -> None:
        """Raises CannotStart."""
        for sock in self.server.open_port("sentinel-port"):
            self.acceptors.append(self.server.loop.create_task(self.accept_forever(sock)))
            log.info("sentinel: listening on %s port %d", *sock.getsockname()[:2])

    def stop_listening(self) -> None:
        for task in self.acceptors:
            task.cancel()

    def close_connections(self) -> None:
        for connection in list(self.connections):
            connection.close()

    async def accept_forever(self, listener: socket.socket) -> None:
        with listener:
            while True:
                try:
                    self.welcome(*await self.server.loop.sock_accept(listener))
                except OSError:                    # most likely no descriptor is left
                    await asyncio.sleep(ACCEPT_RETRY_S)

    def welcome(self, sock: socket.socket, address: tuple[Any, ...]) -> None:
        tls = self.server.tls if self.config.get("sentinel-tls") else None
        is_full = len(self.connections) >= self.server.file_limit.sentinel_clients
        refusal = self.node.host.refusal(address, is_full)
        if refusal is not None:
            self.server.driver.listeners.turn_away(sock, refusal, tls)
            return
        discovery = Discovery(self.directory, self.node.node_id, sock.getsockname()[0])
        connection = Connection(self, Session(
            next(self.ids), discovery, self.config.get("sentinel-requirepass"), self.server_info))
        self.connections.add(connection)
        self.server.start(self.connect(connection, sock, tls))

    async def connect(self, connection: "Connection", sock: socket.socket, tls: Any) -> None:
        options = {} if tls is None else {"ssl": tls.server, "ssl_handshake_timeout": HANDSHAKE_S}
        with contextlib.suppress(OSError):         # the client has gone, or its handshake failed
            await self.server.loop.connect_accepted_socket(lambda: connection, sock, **options)
            return
        self.connections.discard(connection)

    @property
    def memory_bytes(self) -> int:
        self.backlogged = {connection for connection in self.backlogged if connection.unsent_bytes}
        each_bytes = CONNECTION_BYTES + (TLS_BYTES if self.config.get("sentinel-tls") else 0)
        return len(self.connections) * each_bytes + sum(one.unsent_bytes for one in self.backlogged)

    def server_info(self) -> dict[str, object]:
        return dict(info_sections.server(self.node), tcp_port=self.config.get("sentinel-port"))

    def announce_changes(self) -> None:
        """Publish each change. When the quorum is lost, send the clients to other Sentinels."""
        masters = self.directory.masters()
        known = {name: master for name, master in masters.items() if master is not None}
        for name in self.known - known.keys():
            if not self.server.stopping.is_set():
                log.warning("sentinel: too few replicas are heard to name the master of %s", name.decode())
            self.close_connections()
        for name, new in known.items():
            old = self.announced.get(name, new)
            if old.instance != new.instance or name not in self.known:
                log.info("sentinel: the master of %s is %s:%d", name.decode(), new.instance.host,
                         new.instance.port)
            for connection in list(self.connections) if old != new else ():
                connection.write(connection.session.announce(name, old, new))
        self.known = set(known)
        self.announced |= known


class Connection(asyncio.BufferedProtocol):
    def __init__(self, listener: SentinelListener, session: Session) -> None:
        self.listener, self.session = listener, session
        self.transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)

    def connection_lost(self, error: Exception | None) -> None:
        self.transport = None
        self.listener.connections.discard(self)
        self.listener.backlogged.discard(self)

    @property
    def unsent_bytes(self) -> int:
        return 0 if self.transport is None else self.transport.get_write_buffer_size()

    def get_buffer(self, size_hint: int) -> memoryview:
        return self.listener.buffer

    def buffer_updated(self, count: int) -> None:
        self.write(self.session.feed(bytes(self.listener.buffer[:count])))
        if self.session.is_closing:
            self.close()

    def write(self, text: bytes) -> None:
        if text and self.transport is not None and not self.transport.is_closing():
            self.transport.write(text)
            if self.unsent_bytes:
                self.listener.backlogged.add(self)
            if self.unsent_bytes > UNSENT_BYTES_MAX:
                self.transport.abort()

    def close(self) -> None:
        if self.transport is not None:
            self.transport.close()
