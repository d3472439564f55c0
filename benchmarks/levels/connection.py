"""A blocking connection that adds as little time as possible between a reply and the next command."""

import socket
from typing import Self

TIMEOUT_S = 10                 # longer than a node waits for its replicas


class ErrorReply(RuntimeError):
    """A node has answered a command with an error."""


class Connection:
    """A connection to a port of 127.0.0.1, for a `with` block. It never repeats a command."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.socket.makefile("rb")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.replies.close()
        self.socket.close()

    def ask(self, command: str) -> str | None:
        """Send an inline command, and return its status, string or nil. Raises ErrorReply or OSError."""
        self.socket.sendall(f"{command}\r\n".encode())
        line = self.replies.readline().decode()
        if not line:
            raise ConnectionError(f"{command[:60]}: the node has closed the connection")
        kind, text = line[0], line[1:-2]
        if kind == "-":
            raise ErrorReply(f"{command[:60]}: {text}")
        if kind == "+":
            return text
        if kind != "$":
            raise RuntimeError(f"{command[:60]}: unexpected reply {line!r}")
        return None if text == "-1" else self.replies.read(int(text) + 2)[:-2].decode("latin-1")
