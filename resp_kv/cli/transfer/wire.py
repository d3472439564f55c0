"""Reading a replication link as bytes, since a snapshot and a stream are no replies."""

import threading
import time
from typing import IO, Any

from resp_kv.resp.encoding import encoded_commands

READ_BYTES, LINE_BYTES_MAX = 1 << 20, 4096
POLL_S = 0.05
SILENCE_S_MAX = 60               # Redis's repl-timeout. A master sends PING every ten seconds


class LinkLost(Exception):
    """The connection is of no further use, for the reason in the message."""


class Wire:
    """The socket of a redis-py connection that has logged in. Methods raise LinkLost, also once `closed` is
    set. Only a file raises OSError."""

    def __init__(self, connection: Any, closed: threading.Event) -> None:
        self.socket, self.closed = connection._sock, closed        # redis-py has no public name for it
        self.socket.settimeout(POLL_S)
        self.unread = b""
        self.heard_s = time.monotonic()

    def send(self, *words: bytes) -> None:
        try:
            self.socket.sendall(encoded_commands([words]))
        except OSError as error:
            raise LinkLost(error) from None

    def poll(self) -> bytes:
        """Return what has come, which is nothing after POLL_S."""
        if self.closed.is_set():
            raise LinkLost("closed")
        if text := self.unread:
            self.unread = b""
            return text
        try:
            text = self.socket.recv(READ_BYTES)
        except TimeoutError:
            if time.monotonic() - self.heard_s > SILENCE_S_MAX:
                raise LinkLost(f"it has been silent for {SILENCE_S_MAX} s") from None
            return b""
        except OSError as error:
            raise LinkLost(error) from None
        if not text:
            raise LinkLost("it has closed the connection")
        self.heard_s = time.monotonic()
        return bytes(text)

    def line(self) -> bytes:
        """Return the next line that is not empty."""
        text = b""
        while b"\n" not in text:
            if len(text) > LINE_BYTES_MAX:
                raise LinkLost("it does not speak the replication protocol")
            text = (text + self.poll()).lstrip(b"\r\n")
        line, _, self.unread = text.partition(b"\n")
        return line.removesuffix(b"\r")

    def copy(self, count: int, file: IO[bytes]) -> None:
        while count:
            text = self.poll()
            self.unread = text[count:]
            count -= file.write(text[:count])

    def copy_until(self, mark: bytes, file: IO[bytes]) -> None:
        held = b""                         # the mark may be split between two reads
        while True:
            text, found, rest = (held + self.poll()).partition(mark)
            if found:
                self.unread = rest
                file.write(text)
                return
            held = text[-len(mark):]
            file.write(text[:-len(mark)])
