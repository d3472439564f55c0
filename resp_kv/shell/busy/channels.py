"""A channel: the connection on which one node tells another that it is busy.

The ordinary links cannot do that. Their frames wait for the end of a turn, their buffers may be full, and
their TLS needs the GIL. A channel begins as a link, with TLS and the handshake. Then it leaves TLS, and
carries only messages of a fixed size, which hold no keys or values:

    message  =  kind u64 | first u64 | second u64 | tag u64                  (little-endian)
    tag      =  SipHash-2-4 of  sequence u64 | kind | first | second

Each direction counts its messages from 0, and has a key of its own from the handshake. So a message can be
neither forged nor repeated. docs/internals/wire-format.md lists the kinds.
"""

import socket
import struct
from contextlib import suppress
from enum import IntEnum
from typing import NamedTuple

from resp_kv.shell.busy import stalls
from resp_kv.shell.busy.stalls import StallDetector, tag_of

MESSAGE = struct.Struct("<4Q")
KEY = struct.Struct("<2Q")
READ_BYTES = 64 * 1024
KEEPALIVE_S = 30               # a channel is silent for days, and firewalls forget such connections


class Kind(IntEnum):
    # From the node that has opened the channel.
    BUSY = stalls.BUSY         # what its loop is running, and the filter of its keys (cluster/bus/work.pyx)
    SCRIPT = 2                 # the number of its long script, and the script's state (scripts.py)
    WITHDRAWN = 3              # it will not run the requests above the first id, up to the second
    DISK_HANGS = stalls.DISK_HANGS     # the kind of call in which its loop waits, and for how many ms
    FUNCTION = 7               # the CRC-32 of the name of that script's function, and the ms that it has run
    # To that node.
    KILL = 4                   # the number of the script to end
    WITHDRAW = 5               # the id of the last request that it shall refuse, unless it has begun


class Message(NamedTuple):
    kind: int
    first: int
    second: int


class BrokenChannel(Exception):
    """The connection has ended, or has carried something that the other node did not send."""


class Channel:
    """One end. `node_id` is the node at the other, and `keys` are those for sending and for receiving."""

    def __init__(self, sock: socket.socket, node_id: str, keys: tuple[bytes, bytes]) -> None:
        self.sock, self.node_id = sock, node_id
        self.sending_key: tuple[int, int] = KEY.unpack(keys[0])
        self.receiving_key: tuple[int, int] = KEY.unpack(keys[1])
        self.sent = self.received = 0
        self.rest = b""
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_S)

    def receive(self) -> list[Message]:
        """Return the messages that have arrived. Raises BrokenChannel."""
        try:
            text = self.sock.recv(READ_BYTES)
        except BlockingIOError:
            return []
        except OSError as error:
            raise BrokenChannel(str(error)) from None
        if not text:
            raise BrokenChannel("the connection ended")
        text = self.rest + text
        end = len(text) - len(text) % MESSAGE.size
        self.rest = text[end:]
        messages = []
        for kind, first, second, tag in MESSAGE.iter_unpack(text[:end]):
            if tag != tag_of(*self.receiving_key, self.received, kind, first, second):
                raise BrokenChannel("a message has a wrong tag")
            self.received += 1
            messages.append(Message(kind, first, second))
        return messages

    def send(self, kind: Kind, first: int, second: int = 0) -> None:
        """Send without waiting. If that fails, the next `receive` raises BrokenChannel."""
        tag = tag_of(*self.sending_key, self.sent, kind, first, second)
        self.sent += 1
        with suppress(OSError):
            if self.sock.send(MESSAGE.pack(kind, first, second, tag)) == MESSAGE.size:
                return
        with suppress(OSError):
            self.sock.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.sock.close()


class WatchedChannel(Channel):
    """The end that has opened the channel, on which the StallDetector's thread sends, too."""

    def __init__(self, sock: socket.socket, node_id: str, keys: tuple[bytes, bytes],
                 detector: StallDetector) -> None:
        super().__init__(sock, node_id, keys)
        self.detector = detector
        detector.add(sock.fileno(), *self.sending_key)

    def send(self, kind: Kind, first: int, second: int = 0) -> None:
        self.detector.send(self.sock.fileno(), kind, first, second)

    def close(self) -> None:
        self.detector.remove(self.sock.fileno())
        super().close()
