"""Sockets of clients that are closed, but have not received their last replies yet.

The kernel answers input for a closed socket with a reset, and drops the output that it has not delivered. A
client that is still sending would lose the end of its replies, and the reason why it was closed. So only the
sending side of such a socket is shut down, and its input is dropped until the client closes it too.
"""

import asyncio
import contextlib
import fcntl
import os
import socket
import sys
import termios

SOCKETS_MAX = 16                     # beyond these, a socket is closed at once
KEPT_S = 5.0
READ_BYTES = 64 << 10


class ClosingSockets:
    """These sockets are no clients any more: no command lists or counts them."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.timers: dict[socket.socket, asyncio.TimerHandle] = {}

    def duplicate(self, fd: int) -> socket.socket | None:
        """Return a duplicate for `finish` of a socket that is about to be closed, if it has undelivered
        output and there is room for it."""
        with contextlib.suppress(OSError):
            if len(self.timers) < SOCKETS_MAX and undelivered_bytes(fd):
                return socket.socket(fileno=os.dup(fd))
        return None

    def finish(self, sock: socket.socket) -> None:
        """Tell the client that nothing follows, and close the socket when it does, or after KEPT_S."""
        sock.setblocking(False)
        with contextlib.suppress(OSError):
            sock.shutdown(socket.SHUT_WR)
        self.timers[sock] = self.loop.call_later(KEPT_S, self.close, sock)
        self.loop.add_reader(sock.fileno(), self.drop_input, sock)

    def drop_input(self, sock: socket.socket) -> None:
        try:
            has_ended = not sock.recv(READ_BYTES)
        except BlockingIOError:
            return
        except OSError:
            has_ended = True
        if has_ended:
            self.close(sock)

    def close(self, sock: socket.socket) -> None:
        self.timers.pop(sock).cancel()
        self.loop.remove_reader(sock.fileno())
        sock.close()


def undelivered_bytes(fd: int) -> int:
    return int.from_bytes(fcntl.ioctl(fd, termios.TIOCOUTQ, bytes(4)), sys.byteorder)
