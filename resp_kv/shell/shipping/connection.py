"""A transfer connection: one request at a time, then tables and an answer. Threads use it, and block.

It begins as a link, with the handshake (shell/cluster/handshake.py), and keeps TLS if the nodes use that.

    frame := kind:u8 length:u32 payload tag
    tag   := the first 16 bytes of HMAC-SHA256 of  sequence:u64 | kind | length | payload

Each direction counts its frames from 0 and has a key of its own from the handshake. So a frame that is
damaged, forged, repeated or left out ends the connection. docs/internals/wire-format.md lists the kinds.
"""

import hmac
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from enum import IntEnum

HEADER = struct.Struct("<BI")
TAG_BYTES = 16
PAYLOAD_BYTES_MAX = 1 << 20
PIECE_BYTES_MAX, PIECE_BYTES_MIN = 512 << 10, 256
PIECES_A_SECOND = 10           # at a limited rate
SILENCE_S_MAX = 120.0          # a source may be busy with the requests of others


class Kind(IntEnum):
    KEYS = 0                   # a piece of that table
    ITEMS = 1
    REQUEST = 2
    ANSWER = 3


class BrokenConnection(OSError):
    """It has ended, or has carried something that the other node did not send."""


class Connection:
    """One end. `keys` are those for sending and for receiving. All methods raise OSError.

    `pay(count)` returns when so many more bytes may pass, and `rate()` the bytes a second, or 0."""

    def __init__(self, sock: socket.socket, node_id: str, keys: tuple[bytes, ...],
                 pay: Callable[[int], None], rate: Callable[[], int]) -> None:
        self.sock, self.node_id, self.pay, self.rate = sock, node_id, pay, rate
        self.sending_key, self.receiving_key = keys
        self.sent = self.received = self.sent_bytes = 0
        sock.settimeout(SILENCE_S_MAX)

    def send(self, kind: int, payload: bytes | memoryview) -> None:
        self.pay(len(payload))
        header = HEADER.pack(kind, len(payload))
        tag = tag_of(self.sending_key, self.sent, header, payload)
        self.sent += 1
        self.sent_bytes += len(payload)
        self.sock.sendall(b"".join((header, payload, tag)))

    def send_table(self, kind: int, text: bytes) -> None:
        """Send a part of a table, in pieces that keep the connection alive at any rate."""
        rest = memoryview(text)
        while rest:
            size = self.piece_bytes()
            self.send(kind, rest[:size])
            rest = rest[size:]

    def piece_bytes(self) -> int:
        return min(PIECE_BYTES_MAX, max(PIECE_BYTES_MIN, (self.rate() or 1 << 40) // PIECES_A_SECOND))

    def receive(self) -> tuple[int, bytes]:
        """Return the kind and the payload of the next frame."""
        header = self.read(HEADER.size)
        kind, length = HEADER.unpack(header)
        if length > PAYLOAD_BYTES_MAX:
            raise BrokenConnection("a frame is too long")
        payload = self.read(length)
        tag = tag_of(self.receiving_key, self.received, header, payload)
        if not hmac.compare_digest(self.read(TAG_BYTES), tag):
            raise BrokenConnection("a frame has a wrong tag")
        self.received += 1
        while length:                      # one wait is bounded, and the sender may have no limit
            count = min(length, self.piece_bytes())
            self.pay(count)
            length -= count
        return kind, payload

    def read(self, count: int) -> bytes:
        parts = []
        while count:
            parts.append(self.sock.recv(count))
            if not parts[-1]:
                raise BrokenConnection("the connection ended")
            count -= len(parts[-1])
        return b"".join(parts)

    def interrupt(self) -> None:
        """Make the thread that uses it fail. This bypasses TLS, whose state belongs to that thread."""
        with suppress(OSError):
            socket.socket.shutdown(self.sock, socket.SHUT_RDWR)

    def close(self) -> None:
        self.sock.close()


def tag_of(key: bytes, sequence: int, header: bytes, payload: bytes | memoryview) -> bytes:
    mac = hmac.new(key, sequence.to_bytes(8, "little") + header, "sha256")
    mac.update(payload)                    # without the GIL
    return mac.digest()[:TAG_BYTES]
