"""The doors that clients come in by: who may, and what happens when no descriptor is left for them."""

import errno
import logging
import socket
from contextlib import suppress

log = logging.getLogger("resp_kv.driver")

ACCEPTS_A_TURN = 100
ACCEPT_RETRY_S = 0.5
KEEPALIVE_S_MAX = 32_767         # Linux refuses more


class Listeners:
    """`driver` watches the sockets and takes in whoever may come."""

    def __init__(self, driver, node, loop):
        self.driver, self.node, self.loop = driver, node, loop
        self.sockets = {}
        self.tls = {}                    # descriptor -> Tls, for those that take no other clients
        self.directives = {}             # descriptor -> the directive of its port, or None
        self.accepting = True

    def add(self, sock, tls=None, directive=None):
        """Accept clients from a listening socket (non-blocking)."""
        self.sockets[sock.fileno()] = sock
        if tls is not None:
            self.tls[sock.fileno()] = tls
        self.directives[sock.fileno()] = directive
        self.driver.watch(sock.fileno())

    def use_keepalive(self, keepalive_s):
        """For the clients that come from now on."""
        for sock in self.sockets.values():
            set_client_options(sock, keepalive_s)

    def stop(self):
        for sock in self.sockets.values():
            sock.close()
        self.sockets.clear()

    def accept(self, fd):
        """Clients wait at this descriptor, if it is one of ours."""
        if fd not in self.sockets:
            return
        for _ in range(ACCEPTS_A_TURN):
            try:
                sock, address = self.sockets[fd].accept()
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno in (errno.EMFILE, errno.ENFILE):
                    self.pause(error)
                return
            refusal, tls = self.node.host.refuse_client(address), self.tls.get(fd)
            if refusal is not None:
                self.turn_away(sock, refusal, tls)
                continue
            with suppress(OSError):              # it has gone already
                self.driver.admit(sock, address, None if tls is None else tls.server, self.directives[fd])

    def turn_away(self, sock, refusal, tls):
        """With the reason, if that takes no handshake."""
        self.node.stats.rejected_connections += 1
        sock.setblocking(False)
        try:
            if tls is None:
                sock.send(b"-" + refusal.encode() + b"\r\n")
        except OSError:
            pass
        sock.close()

    def pause(self, error):
        """No descriptor is left for another client: those that wait in the kernel stay there."""
        if not self.accepting:
            return
        self.accepting = False
        log.warning("cannot accept a client: %s (raise the limit of open files); trying again "
                    "every %g s", error, ACCEPT_RETRY_S)
        for fd in self.sockets:
            self.driver.unwatch(fd)
        self.loop.call_later(ACCEPT_RETRY_S, self.resume)

    def resume(self):
        self.accepting = True
        for fd in self.sockets:
            self.driver.watch(fd)


def set_client_options(listener, keepalive_s):
    """Connections inherit them from their listening socket, which spares each of them five system calls.
    `keepalive_s` 0: no probes."""
    if listener.family == socket.AF_UNIX:
        return
    keepalive_s = min(keepalive_s, KEEPALIVE_S_MAX)
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, keepalive_s != 0)
    if keepalive_s:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, keepalive_s)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, max(1, keepalive_s // 3))
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 3)
