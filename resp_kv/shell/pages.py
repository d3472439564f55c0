"""What `metrics-port` answers to GET: for Prometheus, and for whoever has to know whether a node is well.

    /metrics    everything that is counted (metrics/families.py)
    /healthz    200 while the loop turns or runs a command; a thread answers it (busy/probes.pyx)
    /readyz     200 when clients are served here, and the node copies no data (cluster/readiness.py)

The other two are answered in the loop of the node, so nothing is read while it changes. There is no login:
the port shows numbers and addresses, no keys and no values, and is open to this machine alone unless
`metrics-bind` says more.
"""

import asyncio
import logging
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from io import BytesIO

from prometheus_client.exposition import choose_encoder

from resp_kv.metrics.families import collect
from resp_kv.printable import printable
from resp_kv.shell.busy.probes import REQUEST_BYTES_MAX, REQUEST_S, REQUESTS_MAX, ProbeThread

log = logging.getLogger("resp_kv.server")

TEXT = "text/plain; charset=utf-8"


class Pages:
    """`not_ready()`: why this node is not ready, "" if it is. `start(coroutine)` runs one in the loop."""

    def __init__(self, node, not_ready, listeners, start):
        self.node, self.not_ready = node, not_ready
        self.listeners, self.start, self.readers = listeners, start, 0
        self.thread = ProbeThread(listeners, node)
        asyncio.get_running_loop().add_reader(self.thread.channel, self.take_requests)

    def stop(self):
        asyncio.get_running_loop().remove_reader(self.thread.channel)
        self.thread.stop()
        for sock in self.listeners:
            sock.close()

    def take_requests(self):
        for sock in self.thread.take():
            self.start(self.serve(sock))

    async def serve(self, sock):
        """One request, which has arrived in full. Whoever reads slowly or comes with too many others is left
        without an answer."""
        self.readers += 1
        try:
            with sock, suppress(OSError):
                sock.setblocking(False)
                if self.readers <= REQUESTS_MAX:
                    response = Exchange(sock.recv(REQUEST_BYTES_MAX), self).response.getvalue()
                    await asyncio.wait_for(asyncio.get_running_loop().sock_sendall(sock, response), REQUEST_S)
        except Exception:
            log.exception("a request at metrics-port failed")
        finally:
            self.readers -= 1

    def page(self, method, path, accepted):
        """(status, content type, body)"""
        if method not in ("GET", "HEAD"):
            return HTTPStatus.METHOD_NOT_ALLOWED, TEXT, b"only GET and HEAD are answered here\n"
        if path == "/metrics":
            encoder, kind = choose_encoder(accepted)
            return HTTPStatus.OK, kind, encoder(self)
        if path == "/readyz":
            if reason := self.not_ready():
                return HTTPStatus.SERVICE_UNAVAILABLE, TEXT, f"{printable(reason)}\n".encode()
            return HTTPStatus.OK, TEXT, b"ok\n"
        return HTTPStatus.NOT_FOUND, TEXT, b"there are /metrics, /healthz and /readyz\n"

    def collect(self):
        """What an encoder of prometheus-client asks for."""
        return collect(self.node)


class Exchange(BaseHTTPRequestHandler):
    """Answers a request into `response`. It works in memory, since a socket would block the loop."""

    protocol_version = default_request_version = "HTTP/1.1"
    server_version, sys_version = "resp-kv", ""

    def __init__(self, request, pages):
        self.rfile = BytesIO(request)
        self.wfile = self.response = BytesIO()
        self.raw_requestline = self.rfile.readline()
        if self.parse_request():
            path = self.path.partition("?")[0]
            status, kind, body = pages.page(self.command, path, self.headers.get("Accept", ""))
            self.send_response(status)
            self.send_header("Content-Type", kind)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(b"" if self.command == "HEAD" else body)

    def log_message(self, *_):
        """Requests are not logged."""
