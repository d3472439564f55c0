"""GET /health: the verdict of `resp-kv status`.

The page has no rules of its own, so that it cannot disagree with the tool. The tool's code lies above the
shell, and `resp-kv serve` hands it in as a HealthCheck. It uses blocking sockets, so it runs on a thread.
"""

import asyncio
import socket
import ssl
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from resp_kv.config.addresses import split_address

ANSWER_S = 2.0                     # for each step at a member, so that a frozen one hardly delays the page
CHECKS_AT_ONCE = 4

Login = tuple[str, str]
Dial = Callable[[str], socket.socket]      # to a member, by its address; raises OSError
HealthCheck = Callable[[str, Dial, Login | None], dict[str, Any]]


class Health:
    """`admit(sock)` takes a client in, and `own_address()` names this node as its cluster does."""

    def __init__(self, check: HealthCheck, admit: Callable[[socket.socket], object],
                 own_address: Callable[[], str]) -> None:
        self.check = check
        self.admit = admit
        self.own_address = own_address
        self.threads = ThreadPoolExecutor(CHECKS_AT_ONCE, "health")
        self.is_stopped = False

    async def report(self, login: Login | None, members: Collection[str],
                     tls: ssl.SSLContext | None) -> dict[str, Any]:
        """Only this node and the `members` are asked."""
        loop = asyncio.get_running_loop()
        at = self.own_address()

        def dial(address: str) -> socket.socket:
            if self.is_stopped:
                raise ConnectionAbortedError("this node is stopping")
            if address == at:
                ours, theirs = socket.socketpair()
                ours.settimeout(ANSWER_S)
                loop.call_soon_threadsafe(self.take_in, theirs)
                return ours
            if address not in members:
                raise PermissionError("it is no member of the cluster")
            sock = socket.create_connection(split_address(address), ANSWER_S)
            return tls.wrap_socket(sock) if tls else sock

        return await loop.run_in_executor(self.threads, self.check, at, dial, login)

    def take_in(self, sock: socket.socket) -> None:
        if self.is_stopped:
            sock.close()
        else:
            self.admit(sock)

    def stop(self) -> None:
        self.is_stopped = True
        self.threads.shutdown(wait=False, cancel_futures=True)
